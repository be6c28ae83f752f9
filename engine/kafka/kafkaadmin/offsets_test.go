package kafkaadmin

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/kafkaread"
	"cairn/engine/kafka/retry"
)

func TestListOffsetsWaitsForANewLeader(t *testing.T) {
	for name, c := range map[string]struct {
		failure, want error
		lasts, waits  time.Duration
	}{
		"a leader catches up":    {kerr.OffsetNotAvailable, nil, time.Second, time.Second},
		"a leader opens its log": {kerr.NotLeaderForPartition, nil, time.Second, time.Second},
		"a leader stays behind":  {kerr.OffsetNotAvailable, kerr.OffsetNotAvailable, time.Hour, retry.Window},
		"a partition is offline": {kerr.LeaderNotAvailable, kerr.LeaderNotAvailable, time.Hour, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			leader := kafkaread.RequestFunc(func(context.Context, kmsg.Request) (kmsg.Response, error) {
				partitions := []kmsg.ListOffsetsResponseTopicPartition{{Partition: 0, Offset: 5}, {Partition: 1, Offset: 7}}
				if time.Since(began) < c.lasts {
					partitions[1].ErrorCode = c.failure.(*kerr.Error).Code
				}
				return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Topic: "t", Partitions: partitions}}}, nil
			})
			listed, err := ListOffsets(t.Context(), leader, map[string][]int32{"t": {0, 1}}, kafkaread.Query{Timestamp: kafkaread.Latest})
			first, second := TopicPartition{"t", 0}, TopicPartition{"t", 1}
			if err != nil || listed.Of(first) != 5 || (listed.Of(second) == Unknown) != (c.want != nil) ||
				!errors.Is(listed[second].Err, c.want) || time.Since(began) != c.waits {
				t.Errorf("%s: got %v and %v after %v", name, err, listed, time.Since(began))
			}
		})
	}
}

func TestOffsetsErrNamesTheFirstPartition(t *testing.T) {
	offsets := Offsets{{"a", 0}: {Offset: 5}}
	if err := offsets.Err(); err != nil {
		t.Errorf("without a failure: %v", err)
	}
	for _, p := range []TopicPartition{{"b", 0}, {"a", 10}, {"a", 2}, {"a", 3}} {
		offsets[p] = kafkaread.Offset{Err: kerr.KafkaStorageError}
	}
	if err := offsets.Err(); !errors.Is(err, kerr.KafkaStorageError) || !strings.HasPrefix(err.Error(), "partition a-2: ") {
		t.Errorf("got %v", err)
	}
}
