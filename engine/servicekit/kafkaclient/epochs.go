package kafkaclient

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// EpochLookup asks a partition's leader where a leader epoch ends, and receives the result.
type EpochLookup struct {
	Partition
	Leader Leader
	Epoch  int32

	// Found is the log's highest epoch that does not exceed Epoch, and End is its end offset. Both are
	// -1 if the broker cannot tell.
	Found int32
	End   int64
	Err   error
}

// EpochEnds answers lookups for distinct partitions, with one OffsetForLeaderEpoch request for each
// broker.
func (c *Client) EpochEnds(ctx context.Context, lookups []*EpochLookup) {
	for _, ofBroker := range GroupBy(lookups, func(l *EpochLookup) int32 { return l.Leader.Broker }) {
		req, index := &kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1}, map[Partition]*EpochLookup{}
		for _, ofTopic := range GroupBy(ofBroker, func(l *EpochLookup) string { return l.Topic }) {
			topic := kmsg.OffsetForLeaderEpochRequestTopic{Topic: ofTopic[0].Topic}
			for _, l := range ofTopic {
				topic.Partitions = append(topic.Partitions, kmsg.OffsetForLeaderEpochRequestTopicPartition{
					Partition: l.Index, CurrentLeaderEpoch: l.Leader.Epoch, LeaderEpoch: l.Epoch,
				})
			}
			req.Topics = append(req.Topics, topic)
		}
		resp, err := Request[*kmsg.OffsetForLeaderEpochResponse](ctx, c, ofBroker[0].Leader.Broker, req)
		for _, l := range ofBroker {
			if index[l.Partition], l.Found, l.End = l, -1, -1; !errors.Is(err, ErrUnsupported) {
				l.Err = cmp.Or(err, ErrOmitted)
			}
		}
		if err != nil {
			continue
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if l := index[Partition{t.Topic, p.Partition}]; l != nil {
					l.Found, l.End, l.Err = p.LeaderEpoch, p.EndOffset, Error(p.ErrorCode, nil)
				}
			}
		}
	}
}
