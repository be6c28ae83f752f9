package fleet

import (
	"context"
	"maps"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/kafkaadmin"
	"cairn/engine/kafka/negotiation"
)

// hostedSegmentBytes is the smallest segment.bytes that Confluent Cloud accepts.
const hostedSegmentBytes = 50 << 20

// negotiateTopic creates a topic at the centre with the best settings that the centre accepts.
func negotiateTopic(ctx context.Context, kafka kmsg.Requestor, name string, settings map[string]string, validateOnly bool) error {
	choices := acceptableSettings(settings)
	_, err := negotiation.Topic(len(choices), []int16{-1, negotiation.UsualReplicas}, func(a negotiation.Agreement) error {
		return kafkaadmin.CreateTopic(ctx, kafka, kafkaadmin.NewTopic(name, 1, a.Replicas, choices[a.Choice]), 15*time.Second, validateOnly)
	})
	return err
}

// acceptableSettings returns the variants of a topic's settings, best first. Larger segments cost only
// disk space, and the wanted compression.type is Kafka's default. All other settings are required.
func acceptableSettings(wanted map[string]string) (choices []map[string]string) {
	larger, unset := maps.Clone(wanted), maps.Clone(wanted)
	larger["segment.bytes"] = strconv.Itoa(hostedSegmentBytes)
	delete(unset, "segment.bytes")
	for _, settings := range []map[string]string{wanted, larger, unset} {
		fewer := maps.Clone(settings)
		delete(fewer, "compression.type")
		choices = append(choices, settings, fewer)
	}
	return choices
}
