// Package kafkaread reads the stored batches and the offsets of partitions from their leaders, in any
// Kafka cluster. A [Reader] finds a topic's leaders and retries. [Fetch] and [ListOffsets] send one
// request to one broker, for callers that read many topics at once.
//
// A Kafka client's consumer does not serve these callers. It decompresses batches ahead of the
// reader, and hides its position, so it cannot tell that a range has ended if the last offsets are
// transaction markers, aborted records or gaps.
//
// The package keeps no response, decompresses nothing and starts no goroutine. The caller verifies
// the batches' checksums.
package kafkaread

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/retry"
)

// ErrTopicDeleted means that the topic is gone, or that another topic now has its name.
var ErrTopicDeleted = errors.New("the topic was deleted")

// RequestFunc adapts a function to kmsg.Requestor.
type RequestFunc func(context.Context, kmsg.Request) (kmsg.Response, error)

// Request calls f.
func (f RequestFunc) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return f(ctx, req)
}

// Reader reads the partitions of one topic. It is not safe for concurrent use.
type Reader struct {
	Topic string
	// TopicID keeps the reader from continuing in a new topic with the same name. If it is zero, the
	// first Refresh sets it.
	TopicID [16]byte
	// Broker returns a requestor that sends to one broker.
	Broker func(id int32) kmsg.Requestor
	// Metadata gets the requests of Refresh. After one has succeeded, Described is its response, with
	// one topic, and Leaders has each partition's leader, or -1.
	Metadata  kmsg.Requestor
	Described *kmsg.MetadataResponse
	Leaders   []int32
	// Locate, if not nil, replaces those three fields for a caller that has the cluster's metadata.
	Locate func(partition int32) (leader, leaderEpoch int32, err error)
	// Retry repeats a failed attempt, as the result of retry.For does. If it is nil, there is one attempt.
	Retry func(ctx context.Context, attempt func() error) error
	// EmptyIsGap is for leaders that return a batch whenever they have one. If such a leader has the
	// whole range and returns none, the range has no further record. Otherwise that is ErrNoRecords.
	EmptyIsGap bool

	stale bool // the last attempt has failed
}

// Refresh looks up the topic and its leaders, without retrying. It never creates the topic. The error
// is ErrTopicDeleted if the reader has known the topic before.
func (r *Reader) Refresh(ctx context.Context) error {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics, req.IncludeTopicAuthorizedOperations = []kmsg.MetadataRequestTopic{{Topic: &r.Topic}}, true
	resp, err := req.RequestWith(ctx, r.Metadata)
	if err != nil {
		return err
	}
	if len(resp.Topics) != 1 {
		return errOmitted
	}
	t, known := &resp.Topics[0], r.Leaders != nil || r.TopicID != [16]byte{}
	err = kerr.ErrorForCode(t.ErrorCode)
	replaced := err == nil && t.TopicID != r.TopicID
	if known && (replaced || errors.Is(err, kerr.UnknownTopicOrPartition)) {
		return ErrTopicDeleted
	} else if err != nil {
		return err
	}
	r.TopicID, r.Described, r.Leaders = t.TopicID, resp, slices.Repeat([]int32{-1}, len(t.Partitions))
	for _, p := range t.Partitions {
		if p.Partition >= 0 && int(p.Partition) < len(r.Leaders) {
			r.Leaders[p.Partition] = p.Leader
		}
	}
	return nil
}

// Fetch returns the next batches of a range, whose end a leader must have reported. If there is no
// error, Chunk.Next is above from. With committed, the isolation level is read_committed.
func (r *Reader) Fetch(ctx context.Context, partition int32, from, end int64, bytesMax int32, committed bool) (c Chunk, _ error) {
	err := r.EachLeader(ctx, []int32{partition}, func(leader kmsg.Requestor, led []Partition) error {
		chunks, err := Fetch(ctx, leader, []Read{{led[0], from, end, bytesMax}}, bytesMax, committed)
		if err != nil {
			return err
		}
		c = chunks[0]
		if c.Err == errEmpty && r.EmptyIsGap {
			c.Next, c.Err = end, nil
		}
		return c.Err
	})
	return c, err
}

// Offsets returns each partition's first offset at or after a timestamp, or -1 if there is none. The
// timestamp may be Latest or Earliest. With committed, Latest is the last stable offset.
func (r *Reader) Offsets(ctx context.Context, partitions []int32, timestamp int64, committed bool) (map[int32]int64, error) {
	found := make(map[int32]int64, len(partitions))
	err := r.EachLeader(ctx, partitions, func(leader kmsg.Requestor, led []Partition) error {
		offsets, _ := ListOffsets(ctx, leader, led, Query{Timestamp: timestamp, Committed: committed}) // the results have the error
		for i, o := range offsets {
			if o.Err != nil {
				return fmt.Errorf("partition %v: %w", led[i], o.Err)
			}
			found[led[i].Index] = o.Offset
		}
		return nil
	})
	return found, err
}

// EachLeader calls send for each leader of the given distinct partitions. After an error, it looks up
// the leaders again, and starts over.
func (r *Reader) EachLeader(ctx context.Context, partitions []int32, send func(leader kmsg.Requestor, led []Partition) error) error {
	attempt := func() error {
		byLeader, err := r.group(ctx, partitions)
		for leader, led := range byLeader {
			if err = send(r.Broker(leader), led); err != nil {
				break
			}
		}
		r.stale = err != nil
		return err
	}
	if r.Retry == nil {
		return attempt()
	}
	return r.Retry(ctx, attempt)
}

func (r *Reader) group(ctx context.Context, partitions []int32) (map[int32][]Partition, error) {
	locate := r.Locate
	if locate == nil {
		locate = r.cachedLeader
	}
	if r.Locate == nil && (r.stale || r.Leaders == nil) {
		// While the metadata is unavailable, the known leaders may still respond.
		if err := r.Refresh(ctx); err != nil && (r.Leaders == nil || !retry.Temporary(err)) {
			return nil, err
		}
	}
	byLeader := map[int32][]Partition{}
	for _, index := range partitions {
		leader, epoch, err := locate(index)
		if err != nil {
			return nil, err
		}
		byLeader[leader] = append(byLeader[leader], Partition{r.Topic, r.TopicID, index, epoch})
	}
	return byLeader, nil
}

func (r *Reader) cachedLeader(partition int32) (leader, leaderEpoch int32, _ error) {
	if partition < 0 || int(partition) >= len(r.Leaders) || r.Leaders[partition] < 0 {
		return -1, -1, fmt.Errorf("partition %s-%d: %w", r.Topic, partition, kerr.LeaderNotAvailable)
	}
	return r.Leaders[partition], -1, nil
}
