package settings

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func valuesOfWords(text string) map[string]string {
	values := map[string]string{}
	for word := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(word, "=")
		values[name] = value
	}
	return values
}

func TestOlderBrokerSettings(t *testing.T) {
	const sasl = "listeners=SASL_SSL://:1 listener.name.sasl_ssl."
	for given, want := range map[string][]string{
		"zookeeper.connect=z confluent.support.metrics.enable=false": {"{zookeeper.connect cairn", "{confluent.support.metrics.enable  false}", "<nil>"},
		"port=9 advertised.host.name=a":                              {" listeners:PLAINTEXT://:9", "advertised.listeners:PLAINTEXT://a:9", "[] <nil>"},
		"port=9 listeners=PLAINTEXT://:8":                            {"listeners:PLAINTEXT://:8", "{port  false}"},
		"log.message.timestamp.difference.max.ms=5":                  {"after.max.ms:5", "before.max.ms:5"},
		sasl + "scram-sha-256.sasl.jaas.config=ScramLoginModule":     {"needs no login module", "<nil>"},
		sasl + "plain.sasl.jaas.config=secret typo=1 num.partitions=x log.dirs=a authorizer.class.name=Own": {
			"no login modules", "typo", "num.partitions", "log.dirs", "authorizer.class.name",
		},
	} {
		r, err := Startup{Listen: ":9092", Strict: true, Settings: valuesOfWords(given)}.Resolve()
		for _, part := range want {
			if got := fmt.Sprint(r.Settings, r.Ignored, err); !strings.Contains(got, part) || strings.Contains(got, "secret") {
				t.Errorf("%s: %q is not in %s", given, part, got)
			}
		}
	}
}

func TestOlderTopicSettings(t *testing.T) {
	b := NewBroker(NewStatic(nil, nil), nil, nil)
	overrides := valuesOfWords("message.format.version=2.8 segment.bytes=100 message.timestamp.difference.max.ms=5 message.timestamp.after.max.ms=7")
	got, err := b.Topic(overrides), b.ValidateTopic(overrides)
	if err != nil || got.SegmentBytes != 1<<20 || got.TimestampBeforeMax != 5*time.Millisecond || got.TimestampAfterMax != 7*time.Millisecond {
		t.Errorf("%+v: %v", got, err)
	}
	if more := len(b.DescribeTopic(overrides, 1, nil)) - len(b.DescribeTopic(nil, 1, nil)); more != 2 || len(TopicIgnored(overrides)) != 1 {
		t.Errorf("%d more settings are described, and %v are ignored", more, TopicIgnored(overrides))
	}
}
