package delivery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/base/limits"
	"cairn/engine/kafka/batch"
	"cairn/engine/servicekit/kafkaclient"
)

const (
	// ExplainedCountMax is the largest number of records in a request for which the target is asked
	// why it refuses them.
	ExplainedCountMax = 64
	// IdentifiedCountMax is the most records in a request with topic IDs. The refusal of such a
	// request has a message for each record, and must fit in a response.
	IdentifiedCountMax = 1024
)

// Cluster is a Target that is a Kafka cluster. It is not safe for concurrent use.
type Cluster struct {
	Client *kafkaclient.Client
	// Idempotent is false if batches carry no producer ID. NewProducer clears it if the cluster has none.
	Idempotent bool
	// ByID makes a replaced topic refuse requests of up to IdentifiedCountMax records, if it can.
	ByID bool
	// RequestBytes is the size up to which batches share a request, and Connections the number of
	// concurrent requests.
	RequestBytes, Connections int

	topics map[string]*kafkaclient.Topic
}

// Describe makes the metadata of the named topics available to Topic. It sends a request only for
// topics that are new, or whose last request has failed.
func (c *Cluster) Describe(ctx context.Context, names []string) error {
	if c.topics == nil {
		c.topics = map[string]*kafkaclient.Topic{}
	}
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return c.topics[name] != nil && c.topics[name].Err == nil })
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	topics, err := c.Client.Metadata(ctx, slices.Compact(names))
	for name, t := range topics {
		c.topics[name] = t
	}
	return err
}

// Topic returns the metadata of a topic, after Describe has succeeded for it.
func (c *Cluster) Topic(name string) *kafkaclient.Topic { return c.topics[name] }

// Forget makes the next Describe ask for a topic again.
func (c *Cluster) Forget(name string) { delete(c.topics, name) }

// NewProducer implements Target.
func (c *Cluster) NewProducer(ctx context.Context) (Producer, error) {
	none := Producer{batch.NoProducerID, batch.NoProducerEpoch}
	if !c.Idempotent {
		return none, nil
	}
	resp, err := kafkaclient.Request[*kmsg.InitProducerIDResponse](ctx, c.Client, kafkaclient.AnyBroker, kmsg.NewPtrInitProducerIDRequest())
	if err == nil {
		err = kafkaclient.Error(resp.ErrorCode, nil)
	}
	switch {
	case kafkaclient.Is(err, kafkaclient.ErrUnsupported, kerr.UnsupportedVersion, kerr.UnsupportedForMessageFormat), err == nil && resp.ProducerID < 0:
		c.Idempotent = false
		return none, nil
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		return none, fmt.Errorf("get a producer ID: grant Write on the topic (before Kafka 2.8, also IdempotentWrite on the cluster): %w", err)
	case err != nil:
		return none, fmt.Errorf("get a producer ID: %w", err)
	}
	return Producer{resp.ProducerID, resp.ProducerEpoch}, nil
}

// Produce implements Target.
func (c *Cluster) Produce(ctx context.Context, flights []*Flight) []kafkaclient.Ack {
	acks, names := make([]kafkaclient.Ack, len(flights)), make([]string, len(flights))
	for i, f := range flights {
		names[i] = f.Topic
	}
	if err := c.Describe(ctx, names); err != nil {
		for i := range acks {
			acks[i].Err = fmt.Errorf("%w: %w", kafkaclient.ErrNotSent, err)
		}
		return acks
	}
	var sending sync.WaitGroup
	var panicked atomic.Pointer[any]
	slots := make(chan struct{}, max(c.Connections, 1))
	for _, r := range c.pack(flights) {
		if c.ByID && r.records <= IdentifiedCountMax {
			for j, i := range r.flights {
				r.batches[j].TopicID = flights[i].TopicID
			}
		}
		slots <- struct{}{}
		sending.Go(func() {
			defer func() {
				if p := recover(); p != nil {
					panicked.Store(&p)
				}
				<-slots
			}()
			for j, ack := range c.Client.Produce(ctx, r.broker, r.batches, r.records <= ExplainedCountMax) {
				acks[r.flights[j]], flights[r.flights[j]].RequestBytes = ack, r.payload
			}
		})
	}
	sending.Wait()
	if p := panicked.Load(); p != nil {
		panic(*p) // on the caller's goroutine, it fails the task instead of the node
	}
	for i, ack := range acks {
		if ack.Err != nil && RefusalOf(ack.Err) == NotRefused {
			delete(c.topics, names[i])
		}
	}
	return acks
}

// request is one produce request.
type request struct {
	broker         int32
	batches        []kafkaclient.Batch
	flights        []int
	bytes, records int
	payload        int  // the size of the batches
	closed         bool // to further batches
}

// pack puts each batch into the first request for its leader that has room.
func (c *Cluster) pack(flights []*Flight) (requests []*request) {
	const overhead = 16
	for i, f := range flights {
		broker, size := c.topics[f.Topic].LeaderOf(f.Index).Broker, len(f.Data)+len(f.Topic)+overhead
		at := slices.IndexFunc(requests, func(r *request) bool {
			return !f.Alone && !r.closed && r.broker == broker && r.bytes+size <= c.RequestBytes
		})
		if at < 0 {
			at, requests = len(requests), append(requests, &request{broker: broker, closed: f.Alone})
		}
		r := requests[at]
		r.batches, r.flights = append(r.batches, kafkaclient.Batch{Partition: f.Partition, Data: f.Data, ExtraTime: f.ExtraTime}), append(r.flights, i)
		r.bytes, r.records, r.payload = r.bytes+size, r.records+int(f.Count), r.payload+len(f.Data)
	}
	return requests
}

// Query implements Target.
func (c *Cluster) Query(ctx context.Context, q Query, list []*Evidence) {
	switch q {
	case QueryEnd:
		c.queryEnd(ctx, list)
	case QueryProducer:
		for _, ofBroker := range kafkaclient.GroupBy(list, c.leader) {
			c.queryProducer(ctx, ofBroker)
		}
	case QueryLog:
		for _, e := range list {
			e.Log, e.Err = c.searchLog(ctx, e)
		}
	case QueryTimestamp:
		for i, l := range c.lookUp(ctx, list, func(e *Evidence) int64 { return max(e.Plan.MaxTimestamp, 0) }) {
			list[i].TimestampMatches, list[i].Err = l.Offset >= 0 && l.Found == l.Timestamp, l.Err
		}
	}
	for _, e := range list {
		if q != QueryEnd && Withheld(e.Err) {
			e.Err = nil
		}
		if e.Err != nil {
			delete(c.topics, e.Plan.Topic)
		}
	}
}

// Withheld reports whether an error means that the target does not give the information, so that
// a retry is useless.
func Withheld(err error) bool {
	return kafkaclient.Is(err, kerr.TopicAuthorizationFailed, kerr.ClusterAuthorizationFailed, kerr.UnsupportedVersion,
		kerr.UnsupportedForMessageFormat, kerr.InvalidRequest, kerr.OffsetOutOfRange, kafkaclient.ErrUnsupported, kafkaclient.ErrUnreadable)
}

func (c *Cluster) leader(e *Evidence) int32 {
	return c.topics[e.Plan.Topic].LeaderOf(e.Plan.Index).Broker
}

func (c *Cluster) queryEnd(ctx context.Context, list []*Evidence) {
	var names []string
	for _, e := range list {
		names = append(names, e.Plan.Topic)
	}
	err := c.Describe(ctx, names)
	var existing []*Evidence
	for _, e := range list {
		t := c.topics[e.Plan.Topic]
		if e.Err = err; err == nil {
			e.Err = t.Err
		}
		if e.Err == nil {
			e.Recreated = t.ID != e.Plan.TopicID
			existing = append(existing, e)
		}
	}
	for i, l := range c.lookUp(ctx, existing, func(*Evidence) int64 { return kafkaclient.Latest }) {
		existing[i].End, existing[i].Err = l.Offset, l.Err
	}
}

func (c *Cluster) lookUp(ctx context.Context, list []*Evidence, timestamp func(*Evidence) int64) (lookups []*kafkaclient.Lookup) {
	for _, e := range list {
		lookups = append(lookups, &kafkaclient.Lookup{Partition: e.Plan.Partition, Broker: c.leader(e), Timestamp: timestamp(e)})
	}
	c.Client.ListOffsets(ctx, lookups, false)
	return lookups
}

// queryProducer sends DescribeProducers (KIP-664) for partitions with the same leader.
func (c *Cluster) queryProducer(ctx context.Context, list []*Evidence) {
	req, index := kmsg.NewPtrDescribeProducersRequest(), map[kafkaclient.Partition]*Evidence{}
	for _, ofTopic := range kafkaclient.GroupBy(list, func(e *Evidence) string { return e.Plan.Topic }) {
		topic := kmsg.DescribeProducersRequestTopic{Topic: ofTopic[0].Plan.Topic}
		for _, e := range ofTopic {
			topic.Partitions, index[e.Plan.Partition] = append(topic.Partitions, e.Plan.Index), e
		}
		req.Topics = append(req.Topics, topic)
	}
	resp, err := kafkaclient.Request[*kmsg.DescribeProducersResponse](ctx, c.Client, c.leader(list[0]), req)
	if err != nil {
		for _, e := range list {
			if !errors.Is(err, kafkaclient.ErrUnreadable) { // a partition can have too many producers to list
				e.Err = err
			}
		}
		return
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			e := index[kafkaclient.Partition{Topic: t.Topic, Index: p.Partition}]
			if e == nil {
				continue
			}
			e.Err = kafkaclient.Error(p.ErrorCode, p.ErrorMessage)
			for _, active := range p.ActiveProducers {
				if active.ProducerID == e.Plan.Producer.ID && active.ProducerEpoch == int32(e.Plan.Producer.Epoch) && active.LastSequence >= 0 {
					e.Known, e.LastSequence = true, active.LastSequence
				}
			}
		}
	}
}

func (c *Cluster) searchLog(ctx context.Context, e *Evidence) (Presence, error) {
	s, buffer := search{plan: e.Plan, next: e.Start()}, []byte(nil)
	for read, step := 0, 64<<10; !s.found && s.next < e.End && read < limits.UplinkScanBytesMax; step = min(2*step, 1<<20) {
		if e.End-s.next == 1 {
			step = 1 // a broker returns the first batch whole (KIP-74)
		}
		data, err := c.Read(ctx, e.Plan.Partition, s.next, step, &buffer)
		if err != nil {
			return Unknown, err
		}
		before := s.next
		for scan := batch.Scan(data); !s.found && scan.Next(); {
			s.observe(scan.Header())
		}
		if read += len(data); s.next == before {
			break
		}
	}
	return s.result(e.End), nil
}

// Read fetches batches of a described topic. They are valid until the next use of the buffer.
func (c *Cluster) Read(ctx context.Context, p kafkaclient.Partition, offset int64, bytes int, buffer *[]byte) ([]byte, error) {
	results, err := c.Client.Fetch(ctx, c.topics[p.Topic].LeaderOf(p.Index).Broker, kafkaclient.Fetch{
		Reads: []kafkaclient.Read{{Partition: p, LeaderEpoch: -1, Offset: offset}}, BytesMax: bytes, PartitionBytesMax: bytes, Buffer: buffer,
	})
	switch {
	case err != nil:
		return nil, err
	case results[0] == nil:
		return nil, kafkaclient.ErrOmitted
	}
	return results[0].RecordBatches, kafkaclient.Error(results[0].ErrorCode, nil)
}
