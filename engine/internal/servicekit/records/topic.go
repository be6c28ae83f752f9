package records

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/internal/auth/policy"
)

// retryTime is how long a request to a partition's leader is retried. It covers an election.
const retryTime = 10 * time.Second

// The special timestamps of ListOffsets.
const (
	latest   = -1
	earliest = -2
)

// Topic is a topic as one client sees it. It is not safe for concurrent use.
type Topic struct {
	Name string
	// Committed selects read_committed: reads skip aborted transactions and stop at open ones.
	Committed bool
	// Schemas, if not nil, makes reads return keys and values that name a schema as JSON.
	Schemas Schemas

	client     *kgo.Client
	id         [16]byte
	operations int32   // a bit for each ACL operation that the client is allowed
	leaders    []int32 // by partition; -1 if there is no leader
	// addresses and conns are by broker ID.
	addresses map[int32]string
	conns     map[int32]*fetchConn
}

// Open looks up a topic. It never creates one. The error wraps the broker's *kerr.Error.
func Open(ctx context.Context, client *kgo.Client, name string) (*Topic, error) {
	t := &Topic{Name: name, client: client, addresses: map[int32]string{}, conns: map[int32]*fetchConn{}}
	return t, t.refresh(ctx)
}

// ID returns the topic's ID.
func (t *Topic) ID() [16]byte { return t.id }

// Partitions returns the number of partitions.
func (t *Topic) Partitions() int32 { return int32(len(t.leaders)) }

// errDeleted ends a read of a topic that was replaced by a new one with the same name.
var errDeleted = fmt.Errorf("the topic was deleted: %w", kerr.UnknownTopicOrPartition)

// refresh loads the topic's partitions and their leaders.
func (t *Topic) refresh(ctx context.Context) error {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &t.Name}}
	req.AllowAutoTopicCreation, req.IncludeTopicAuthorizedOperations = false, true
	resp, err := req.RequestWith(ctx, t.client)
	if err == nil && len(resp.Topics) != 1 {
		err = kerr.UnknownTopicOrPartition
	}
	if err == nil {
		err = kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	}
	if err == nil && t.leaders != nil && resp.Topics[0].TopicID != t.id {
		err = errDeleted
	}
	if err != nil {
		return fmt.Errorf("topic %s: %w", t.Name, err)
	}
	for _, b := range resp.Brokers {
		t.addresses[b.NodeID] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	}
	found := resp.Topics[0]
	t.id, t.operations, t.leaders = found.TopicID, found.AuthorizedOperations, make([]int32, len(found.Partitions))
	for _, p := range found.Partitions {
		if p.Partition >= 0 && p.Partition < t.Partitions() {
			t.leaders[p.Partition] = p.Leader
		}
	}
	return nil
}

// CheckRead returns an error if the client may not read the topic. Listing offsets needs only the
// right to describe it.
func (t *Topic) CheckRead() error {
	if t.operations&(1<<kmsg.ACLOperationRead) == 0 {
		return fmt.Errorf("read topic %s: %w", t.Name, kerr.TopicAuthorizationFailed)
	}
	return nil
}

// check returns an error if the topic has no such partition.
func (t *Topic) check(partition int32) error {
	if partition < 0 || partition >= t.Partitions() {
		return &PartitionError{t.Name, partition, t.Partitions()}
	}
	return nil
}

// PartitionError reports a partition that a topic does not have.
type PartitionError struct {
	Topic                 string
	Partition, Partitions int32
}

func (e *PartitionError) Error() string {
	return fmt.Sprintf("topic %s has no partition %d: its last partition is %d", e.Topic, e.Partition, e.Partitions-1)
}

// retry calls attempt until it succeeds, fails for good, or retryTime has passed. It reloads the
// leaders between attempts.
func (t *Topic) retry(ctx context.Context, attempt func() error) error {
	deadline := time.Now().Add(retryTime)
	for backoff := 5 * time.Millisecond; ; backoff = min(2*backoff, 500*time.Millisecond) {
		err := attempt()
		if !temporary(err) || time.Now().After(deadline) {
			return err
		}
		select {
		case <-time.After(backoff):
		case <-ctx.Done():
			return ctx.Err()
		}
		if err := t.refresh(ctx); errors.Is(err, kerr.UnknownTopicOrPartition) || err != nil && !temporary(err) {
			return err
		}
	}
}

// temporary reports whether a retry can succeed.
func temporary(err error) bool {
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, kerr.CorruptMessage) {
		return false
	}
	var network net.Error
	return kerr.IsRetriable(err) || errors.Is(err, kerr.BrokerNotAvailable) || errors.As(err, &network) || errors.Is(err, io.EOF)
}

// ask sends a request to a broker.
func (t *Topic) ask(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error) {
	if broker < 0 {
		return nil, kerr.LeaderNotAvailable
	}
	resp, err := t.client.Broker(int(broker)).Request(ctx, req)
	if err != nil {
		return nil, unanswered(ctx, broker, err)
	}
	return resp, nil
}

// unanswered returns the error for a request without a response. It is BrokerNotAvailable if a retry
// can succeed.
func unanswered(ctx context.Context, broker int32, err error) error {
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, kgo.ErrClientClosed), errors.Is(err, policy.ErrNoListener):
		return err
	}
	return fmt.Errorf("node %d does not respond (%w): %w", broker, err, kerr.BrokerNotAvailable)
}

func (t *Topic) isolation() int8 {
	if t.Committed {
		return 1
	}
	return 0
}

// offsets returns, for each of the partitions, the first offset at or after a timestamp, or -1 if
// there is none. The timestamp may be latest or earliest.
func (t *Topic) offsets(ctx context.Context, partitions []int32, timestamp int64) (map[int32]int64, error) {
	found := make(map[int32]int64, len(partitions))
	err := t.retry(ctx, func() error {
		byLeader := map[int32][]int32{}
		for _, p := range partitions {
			if _, done := found[p]; !done {
				byLeader[t.leaders[p]] = append(byLeader[t.leaders[p]], p)
			}
		}
		for leader, led := range byLeader {
			if err := t.listOffsets(ctx, leader, led, timestamp, found); err != nil {
				return err
			}
		}
		return nil
	})
	return found, err
}

func (t *Topic) listOffsets(ctx context.Context, leader int32, partitions []int32, timestamp int64, found map[int32]int64) error {
	req := kmsg.NewPtrListOffsetsRequest()
	req.IsolationLevel, req.Topics = t.isolation(), []kmsg.ListOffsetsRequestTopic{{Topic: t.Name}}
	for _, p := range partitions {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: p, CurrentLeaderEpoch: -1, Timestamp: timestamp})
	}
	resp, err := t.ask(ctx, leader, req)
	if err != nil {
		return fmt.Errorf("partition %s-%d: %w", t.Name, partitions[0], err)
	}
	for _, topic := range resp.(*kmsg.ListOffsetsResponse).Topics {
		for _, p := range topic.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return fmt.Errorf("partition %s-%d: %w", t.Name, p.Partition, err)
			}
			found[p.Partition] = p.Offset
		}
	}
	return nil
}
