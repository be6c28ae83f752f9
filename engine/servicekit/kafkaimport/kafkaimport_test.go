package kafkaimport

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/storage/backup/archive"
)

func TestKeepSettings(t *testing.T) {
	const older, after, unlimited = "message.timestamp.difference.max.ms", "message.timestamp.after.max.ms", "9223372036854775807"
	for given, want := range map[string]string{ // a star marks the topic's own settings
		"retention.ms=604800000 segment.ms=604800000 compression.type=gzip": "map[compression.type:gzip] map[compression.type:gzip retention.ms:604800000] []",
		"retention.ms=7776000000 *segment.ms=604800000":                     "map[retention.ms:7776000000 segment.ms:604800000] map[retention.ms:7776000000] []",
		"*message.format.version=2.8 *confluent.a=1 confluent.b=1":          "map[] map[] [message.format.version confluent.a]",
		"delete.retention.ms=-1 segment.ms=-1 *remote.storage.enable=true":  "map[delete.retention.ms:" + unlimited + "] map[delete.retention.ms:" + unlimited + "] [remote.storage.enable]",
		older + "=" + unlimited:                      "map[" + after + ":" + unlimited + "] map[] []",
		older + "=5 " + after + "=" + unlimited:      "map[" + after + ":5 " + older + ":5] map[" + after + ":" + unlimited + "] []",
		older + "=" + unlimited + " " + after + "=7": "map[" + after + ":7] map[" + after + ":7] []",
	} {
		var configs []kadm.Config
		for word := range strings.FieldsSeq(given) {
			name, value, _ := strings.Cut(word, "=")
			name, own := strings.CutPrefix(name, "*")
			configs = append(configs, kadm.Config{Key: name, Value: &value, Source: map[bool]kmsg.ConfigSource{true: kmsg.ConfigSourceDynamicTopicConfig}[own]})
		}
		var topic archive.Topic
		dropped := keepSettings(&topic, configs)
		if got := fmt.Sprint(topic.Settings, topic.Retention, dropped); got != want {
			t.Errorf("%s: got %s, want %s", given, got, want)
		}
	}
}

func FuzzLoginSettings(f *testing.F) {
	f.Add(`a" username="b\;`)
	f.Fuzz(func(t *testing.T, password string) {
		got := loginSettings(map[string]string{
			"security.protocol": "sasl_ssl ", "acks": "all",
			"sasl.jaas.config": `ScramLoginModule required username = 'anna' password="` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(password) + `";`,
		})
		if got["sasl.username"] != "anna" || got["sasl.password"] != password || got["security.protocol"] != "SASL_SSL" || len(got) > 3 {
			t.Errorf("got %q", got)
		}
	})
}

func TestADynamicSettingThatChangesNothingIsNotNamed(t *testing.T) {
	for value, want := range map[string]bool{"1": false, "2": true} {
		c := kadm.Config{Value: &value, Source: kmsg.ConfigSourceDynamicDefaultBrokerConfig, Synonyms: []kadm.ConfigSynonym{
			{Value: &value, Source: kmsg.ConfigSourceDynamicDefaultBrokerConfig}, {Value: new("1"), Source: kmsg.ConfigSourceDefaultConfig},
		}}
		if got := isChangedDynamically(c); got != want {
			t.Errorf("%s: got %v", value, got)
		}
	}
}
