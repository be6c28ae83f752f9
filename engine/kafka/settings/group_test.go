package settings

import (
	"strings"
	"testing"
)

// What Kafka 4.3.1's kafka-configs.sh printed of a group with one setting of its own, and its
// refusals.
const kafkaGroup = `consumer.assignment.interval.ms=1000 sensitive=false synonyms={DEFAULT_CONFIG:group.consumer.assignment.interval.ms=1000}
consumer.heartbeat.interval.ms=5000 sensitive=false synonyms={DEFAULT_CONFIG:group.consumer.heartbeat.interval.ms=5000}
consumer.session.timeout.ms=50000 sensitive=false synonyms={DYNAMIC_GROUP_CONFIG:consumer.session.timeout.ms=50000, DEFAULT_CONFIG:group.consumer.session.timeout.ms=45000}
errors.deadletterqueue.copy.record.enable=false sensitive=false synonyms={DEFAULT_CONFIG:errors.deadletterqueue.copy.record.enable=false}
errors.deadletterqueue.topic.name= sensitive=false synonyms={DEFAULT_CONFIG:errors.deadletterqueue.topic.name=}
share.assignment.interval.ms=1000 sensitive=false synonyms={DEFAULT_CONFIG:group.share.assignment.interval.ms=1000}
share.auto.offset.reset=latest sensitive=false synonyms={DEFAULT_CONFIG:share.auto.offset.reset=latest}
share.delivery.count.limit=5 sensitive=false synonyms={DEFAULT_CONFIG:group.share.delivery.count.limit=5}
share.heartbeat.interval.ms=5000 sensitive=false synonyms={DEFAULT_CONFIG:group.share.heartbeat.interval.ms=5000}
share.isolation.level=read_uncommitted sensitive=false synonyms={DEFAULT_CONFIG:share.isolation.level=read_uncommitted}
share.partition.max.record.locks=2000 sensitive=false synonyms={DEFAULT_CONFIG:group.share.partition.max.record.locks=2000}
share.record.lock.duration.ms=30000 sensitive=false synonyms={DEFAULT_CONFIG:group.share.record.lock.duration.ms=30000}
share.renew.acknowledge.enable=true sensitive=false synonyms={DEFAULT_CONFIG:share.renew.acknowledge.enable=true}
share.session.timeout.ms=45000 sensitive=false synonyms={DEFAULT_CONFIG:group.share.session.timeout.ms=45000}
streams.assignment.interval.ms=1000 sensitive=false synonyms={DEFAULT_CONFIG:group.streams.assignment.interval.ms=1000}
streams.heartbeat.interval.ms=5000 sensitive=false synonyms={DEFAULT_CONFIG:group.streams.heartbeat.interval.ms=5000}
streams.initial.rebalance.delay.ms=3000 sensitive=false synonyms={DEFAULT_CONFIG:group.streams.initial.rebalance.delay.ms=3000}
streams.num.standby.replicas=0 sensitive=false synonyms={DEFAULT_CONFIG:group.streams.num.standby.replicas=0}
streams.session.timeout.ms=45000 sensitive=false synonyms={DEFAULT_CONFIG:group.streams.session.timeout.ms=45000}
`

func TestGroupsLikeKafka(t *testing.T) {
	b := NewBroker(NewStatic(nil, nil), nil, nil)
	var got strings.Builder
	for _, e := range b.DescribeGroup(map[string]string{"consumer.session.timeout.ms": "50000"}, nil) {
		if e.Name == ShareProgressTimeout {
			continue
		}
		reported := make([]string, 0, len(e.Synonyms))
		for _, s := range e.Synonyms {
			reported = append(reported, map[Source]string{SourceGroup: "DYNAMIC_GROUP_CONFIG", SourceDefault: "DEFAULT_CONFIG"}[s.Source]+":"+s.Name+"="+*s.Value)
		}
		got.WriteString(e.Name + "=" + *e.Value + " sensitive=false synonyms={" + strings.Join(reported, ", ") + "}\n")
		if strings.Contains(e.Doc, "no effect") != (e.Effect == NoEffect) {
			t.Errorf("%s says of its effect: %s", e.Name, e.Doc)
		}
	}
	if got.String() != kafkaGroup {
		t.Errorf("got\n%s", got.String())
	}
	for _, c := range []struct{ name, value, want string }{
		{"nope", "1", "Unknown group config name: nope"},
		{"consumer.session.timeout.ms", "5", "consumer.session.timeout.ms must be greater than or equal to group.consumer.min.session.timeout.ms"},
		{"consumer.session.timeout.ms", "99999999", "consumer.session.timeout.ms must be less than or equal to group.consumer.max.session.timeout.ms"},
		{"consumer.heartbeat.interval.ms", "60000", "consumer.heartbeat.interval.ms must be less than or equal to group.consumer.max.heartbeat.interval.ms"},
		{"streams.num.standby.replicas", "3", "streams.num.standby.replicas must be less than or equal to group.streams.max.standby.replicas"},
		{"share.auto.offset.reset", "by_duration:PT1H30M", ""},
		{"share.auto.offset.reset", "by_duration:P", "Invalid value by_duration:P for configuration share.auto.offset.reset: The value must be 'earliest', 'latest' or 'by_duration:<duration>' with a duration as in PT1H30M"},
		{"consumer.session.timeout.ms", "50000", ""},
	} {
		text := ""
		if err := b.ValidateGroup(map[string]string{c.name: c.value}); err != nil {
			text = err.Error()
		}
		if text != c.want {
			t.Errorf("%s=%s: %s", c.name, c.value, text)
		}
	}
}
