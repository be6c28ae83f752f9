package loss

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"cairn/engine/kafka/kafkaadmin"
	"cairn/engine/kafka/kafkaread"
	"cairn/engine/kafka/settings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// brokerOf serves a partition with the offsets 10 to 29. It fails the ListOffsets requests whose
// timestamp matches.
func brokerOf(fails func(timestamp int64) bool) kmsg.Requestor {
	return kafkaread.RequestFunc(func(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
		list, ok := req.(*kmsg.ListOffsetsRequest)
		if !ok {
			topic := kmsg.MetadataResponseTopic{Topic: new("t"), Partitions: []kmsg.MetadataResponseTopicPartition{{Leader: 1}}}
			return &kmsg.MetadataResponse{Topics: []kmsg.MetadataResponseTopic{topic}}, nil
		}
		p := kmsg.ListOffsetsResponseTopicPartition{Offset: 30}
		switch timestamp := list.Topics[0].Partitions[0].Timestamp; {
		case fails(timestamp):
			p.Offset, p.ErrorCode = -1, kerr.NotLeaderForPartition.Code
		case timestamp == kafkaread.Earliest:
			p.Offset = 10
		}
		topic := kmsg.ListOffsetsResponseTopic{Topic: "t", Partitions: []kmsg.ListOffsetsResponseTopicPartition{p}}
		return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{topic}}, nil
	})
}

func TestAPartitionsErrorMakesTheCountUnknown(t *testing.T) {
	for name, c := range map[string]struct {
		fails           func(timestamp int64) bool
		deleted, expire int64
	}{
		"no error":          {func(int64) bool { return false }, 20, 20},
		"all requests":      {func(int64) bool { return true }, Unknown, Unknown},
		"the start":         {func(ts int64) bool { return ts == kafkaread.Earliest }, Unknown, Unknown},
		"the end":           {func(ts int64) bool { return ts == kafkaread.Latest }, Unknown, Unknown},
		"a search for time": {func(ts int64) bool { return ts >= 0 }, 20, Unknown},
	} {
		synctest.Test(t, func(t *testing.T) {
			client := brokerOf(c.fails)
			deletion := OfDeletion(t.Context(), client, "t")[0]
			trim, _ := OfTrim(t.Context(), client, kafkaadmin.TopicPartition{Topic: "t"}, -1)
			was := settings.Topic{Delete: true, Retention: 24 * time.Hour, RetentionBytes: -1}
			next := was
			next.Retention = time.Hour
			change := OfChange(t.Context(), client, "t", &was, &next, time.Now())
			if deletion.Records != c.deleted || trim.Records != c.deleted || change.Records != c.expire {
				t.Errorf("%s: counted %d, %d and %d records, want %d, %[5]d and %d",
					name, deletion.Records, trim.Records, change.Records, c.deleted, c.expire)
			}
		})
	}
}
