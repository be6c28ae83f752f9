package kafkaclient

import (
	"context"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/wire"
)

// Time returns the cluster's time in Unix milliseconds. Kafka has no request for it, but a KRaft
// leader reports the current time as that of its own last fetch (KIP-836). That needs Kafka 3.3, and
// Describe on the cluster. cairn tells its time to every authenticated client.
func (c *Client) Time(ctx context.Context) (int64, error) {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: catalog.MetadataTopic, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
	req.UnknownTags.Set(wire.TimeTag, nil)
	resp, err := Request[*kmsg.DescribeQuorumResponse](ctx, c, AnyBroker, req)
	if err == nil {
		err = Error(resp.ErrorCode, nil)
	}
	if err != nil {
		return 0, err
	}
	if milli := timeOf(resp); milli > 0 {
		return milli, nil
	}
	return 0, ErrOmitted
}

// timeOf returns 0 or less if the response has no time.
func timeOf(resp *kmsg.DescribeQuorumResponse) (milli int64) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			for _, voter := range p.CurrentVoters {
				if voter.ReplicaID == p.LeaderID {
					milli = voter.LastFetchTimestamp
				}
			}
		}
	}
	resp.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == wire.TimeTag && len(value) == 8 {
			milli = int64(binary.BigEndian.Uint64(value))
		}
	})
	return milli
}
