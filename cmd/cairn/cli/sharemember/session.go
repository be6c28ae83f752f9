package sharemember

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/cmd/cairn/cli/kafkaops"
)

const (
	fetchBytesMax = 1 << 20
	// recordLimitMode makes the broker split a batch rather than exceed the limit (KIP-1206).
	recordLimitMode = 1
	// unattemptedTag is kafkaserver.ShareStateTag. Apache Kafka ignores it.
	unattemptedTag = 0xca55
)

type partitionID struct {
	topic [16]byte
	index int32
}

// partitions is a set of partitions, with their names.
type partitions map[partitionID]kafkaops.TopicPartition

// session is a share session with one broker. The broker ends it when its connection closes.
type session struct {
	group, member string
	leader        int32
	broker        kmsg.Requestor
	wanted        partitions
	opened        partitions // what the broker's side of the session has
	epoch         int32      // of the next request; 0 opens a new session
	failed        bool       // an acknowledgement has failed since the partitions were routed
}

// fetch acquires records. It can return both a delivery and the error of another partition.
func (s *session) fetch(ctx context.Context, limit int, wait time.Duration) (*Delivery, error) {
	if !maps.Equal(s.wanted, s.opened) {
		s.opened, s.epoch = s.wanted, 0
	}
	req := &kmsg.ShareFetchRequest{
		GroupID: &s.group, MemberID: &s.member, ShareSessionEpoch: s.epoch, MaxWaitMillis: int32(wait.Milliseconds()),
		MinBytes: 1, MaxBytes: fetchBytesMax, MaxRecords: int32(limit), BatchSize: int32(limit), ShareAcquireMode: recordLimitMode,
	}
	if s.epoch == 0 {
		byTopic := map[[16]byte][]kmsg.ShareFetchRequestTopicPartition{}
		for id := range s.wanted {
			byTopic[id.topic] = append(byTopic[id.topic], kmsg.ShareFetchRequestTopicPartition{Partition: id.index})
		}
		for topic, list := range byTopic {
			req.Topics = append(req.Topics, kmsg.ShareFetchRequestTopic{TopicID: topic, Partitions: list})
		}
	}
	resp, err := req.RequestWith(ctx, s.broker)
	if err == nil {
		err = kafkaops.ResponseError(resp.ErrorCode, resp.ErrorMessage)
	}
	switch s.advance(err); {
	case errors.Is(err, kerr.ShareSessionNotFound) && req.ShareSessionEpoch != 0:
		return s.fetch(ctx, limit, wait) // the connection was idle during a long job
	case err != nil:
		return nil, fmt.Errorf("fetch from broker %d: %w", s.leader, err)
	}
	return newDelivery(s, resp)
}

// acknowledge returns nil if the broker has confirmed all acknowledgements.
func (s *session) acknowledge(ctx context.Context, req *kmsg.ShareAcknowledgeRequest) error {
	if s.epoch == 0 {
		return kerr.ShareSessionNotFound
	}
	req.GroupID, req.MemberID, req.ShareSessionEpoch = &s.group, &s.member, s.epoch
	resp, err := req.RequestWith(ctx, s.broker)
	if err == nil {
		err = kafkaops.ResponseError(resp.ErrorCode, resp.ErrorMessage)
	}
	if s.advance(err); err != nil {
		s.failed = true
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, kafkaops.ResponseError(p.ErrorCode, p.ErrorMessage))
		}
	}
	return err
}

func (s *session) close(ctx context.Context) {
	if s.epoch != 0 {
		s.epoch = finalEpoch
		_ = s.acknowledge(ctx, new(kmsg.ShareAcknowledgeRequest)) // closing the connection has the same effect
	}
}

// advance moves to the next epoch. After a failed request, the broker's epoch is unknown.
func (s *session) advance(err error) {
	if s.epoch = s.epoch%math.MaxInt32 + 1; err != nil {
		s.epoch = 0
	}
}
