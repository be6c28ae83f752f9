package store

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/api"
	"cairn/engine/auth/policy"
	"cairn/engine/broker/kafkaserver"
	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/kafkaadmin"
	"cairn/engine/kafka/kafkaread"
	"cairn/engine/servicekit/host"
	"cairn/engine/servicekit/localtopic"
	"cairn/engine/servicekit/records"
	"cairn/engine/services/schemas/subjects"
)

const (
	// writerHeader has the ID of the node that wrote a record.
	writerHeader = "cairn-registry-node"
	// registryProtocol is the protocol type of the group in which other registries elect a primary.
	registryProtocol = "sr"
	fetchBytes       = 256 << 10
	// readTimeout ends the wait for a leader that has lost its power or network.
	readTimeout = 4 * time.Second
)

var (
	errOvertaken = errors.New("other changes keep coming first")
	errOmitted   = errors.New("the response omits the partition")
)

// topicLog makes the Kafka requests for the registry's topic. It does not retry them.
type topicLog struct {
	node int32
	deps Deps

	mu     sync.Mutex // protects the fields below; no request is made while it is held
	lease  *host.Lease
	client *kgo.Client
}

func topicSettings() map[string]string {
	return map[string]string{"cleanup.policy": "compact", "cairn.durability": "flushed", "unclean.leader.election.enable": "false"}
}

func (l *topicLog) topic() *catalog.Topic {
	if t := l.deps.Catalog().Topic(api.SchemasTopic); t != nil && !t.Deleting {
		return t
	}
	return nil
}

func (l *topicLog) connect() (*kgo.Client, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lease != nil {
		return l.client, context.Cause(l.lease.Context())
	}
	lease, err := l.deps.Host.Begin(context.Background(), host.Request{Principal: policy.Principal{Owner: true}, Unlimited: true})
	if err != nil {
		return nil, err
	}
	if l.client, err = lease.Kafka(kgo.ClientID(kafkaserver.RegistryClientID)); err != nil {
		lease.End()
		return nil, err
	}
	l.lease = lease
	return l.client, nil
}

func (l *topicLog) disconnect() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lease != nil {
		l.lease.End()
		l.lease, l.client = nil, nil
	}
}

// reader returns a reader of the topic whose requests have the given timeout.
func (l *topicLog) reader(t *catalog.Topic, timeout time.Duration) *kafkaread.Reader {
	locate := func(int32) (leader, epoch int32, err error) {
		if leader = l.deps.Catalog().LeaderOf(t.Partition(0)); leader == catalog.NoLeader {
			err = errors.New("its partition has no leader")
		}
		return leader, t.Partition(0).LeaderEpoch, err
	}
	broker := func(id int32) kmsg.Requestor {
		return kafkaread.RequestFunc(func(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
			client, err := l.connect()
			if err != nil {
				return nil, err
			}
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			response, err := client.Broker(int(id)).Request(ctx, request)
			if err != nil {
				return nil, fmt.Errorf("node %d: %w", id, err)
			}
			return response, nil
		})
	}
	return &kafkaread.Reader{Topic: t.Name, TopicID: t.ID, Locate: locate, Broker: broker}
}

// end returns the high watermark. A new leader reports none until it covers all acknowledged records.
func (l *topicLog) end(ctx context.Context, t *catalog.Topic) (int64, error) {
	if end, ok := l.deps.HighWatermark(t); ok && t.Partition(0).Leader == l.node {
		return end, nil
	}
	ends, err := l.reader(t, readTimeout).Offsets(ctx, []int32{0}, kafkaread.Latest, false)
	return ends[0], err
}

// read visits the records from start up to end. They are borrowed until visit returns.
func (l *topicLog) read(ctx context.Context, t *catalog.Topic, start, end int64, visit func(*records.Record) error) error {
	for start < end {
		chunk, err := l.reader(t, readTimeout).Fetch(ctx, 0, start, end, fetchBytes, false)
		if err == nil {
			err = records.WalkFetched(ctx, &batch.Streamer{}, &chunk.FetchResponseTopicPartition, &records.Range{Start: start, End: end}, visit)
		}
		if err != nil {
			return err
		}
		start = chunk.Next
	}
	return nil
}

// write appends one batch at the offset. The error is errOvertaken if the log does not end there.
func (l *topicLog) write(ctx context.Context, t *catalog.Topic, offset int64, all []subjects.Record) error {
	builder := batch.NewBuilder(batch.NewOptions())
	for _, r := range all {
		builder.Append(l.deps.Clock.Now().UnixMilli(), r.Key, r.Value, batch.HeaderField{Key: writerHeader, Value: strconv.AppendInt(nil, int64(l.node), 10)})
	}
	built, err := builder.Build(nil)
	if err != nil {
		return err
	}
	batch.Stamp(built, offset, -1)
	request := kmsg.NewPtrProduceRequest()
	request.Acks = -1
	request.Topics = []kmsg.ProduceRequestTopic{{Topic: t.Name, TopicID: t.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: built}}}}
	var response *kmsg.ProduceResponse
	err = l.reader(t, operationTimeout).EachLeader(ctx, []int32{0}, func(leader kmsg.Requestor, _ []kafkaread.Partition) (err error) {
		response, err = request.RequestWith(ctx, leader)
		return err
	})
	if err != nil {
		return err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return errOmitted
	}
	result := response.Topics[0].Partitions[0]
	switch err = kerr.ErrorForCode(result.ErrorCode); {
	case errors.Is(err, kerr.OffsetOutOfRange):
		return errOvertaken
	case err != nil && result.ErrorMessage != nil:
		return errors.New(*result.ErrorMessage)
	}
	return err
}

func writerOf(r *records.Record) int32 {
	for _, h := range r.Headers {
		if node, err := strconv.ParseInt(string(h.Value), 10, 32); err == nil && h.Key == writerHeader {
			return int32(node)
		}
	}
	return 0
}

func (l *topicLog) create(ctx context.Context) error {
	client, err := l.connect()
	if err != nil {
		return err
	}
	settings := topicSettings()
	settings["segment.bytes"] = "4194304" // only sealed segments are compacted
	_, err = localtopic.Ensure(ctx, client, api.SchemasTopic, 1, settings)
	return err
}

// adopt gives an existing topic the settings without which schemas could be lost.
func (l *topicLog) adopt(ctx context.Context, t *catalog.Topic) error {
	changes := map[string]*string{}
	for name, value := range topicSettings() {
		if t.Overrides[name] != value {
			changes[name] = &value
		}
	}
	client, err := l.connect()
	if err != nil || len(changes) == 0 {
		return err
	}
	if err := kafkaadmin.AlterSettings(ctx, client, kmsg.ConfigResourceTypeTopic, t.Name, changes, false); err != nil {
		return fmt.Errorf("change its settings: %w", err)
	}
	return nil
}

// otherRegistry returns the group of another registry that runs on this cluster, or "".
func (l *topicLog) otherRegistry(ctx context.Context) (string, error) {
	client, err := l.connect()
	if err != nil {
		return "", err
	}
	groups, err := kadm.NewClient(client).ListGroups(ctx, "Stable", "PreparingRebalance", "CompletingRebalance")
	for _, g := range groups.Sorted() {
		if g.ProtocolType == registryProtocol {
			return g.Group, nil
		}
	}
	return "", err
}
