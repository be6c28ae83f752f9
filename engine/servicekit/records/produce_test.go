package records

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/kafkaread"
)

// commitTime is the virtual time that a fakeLeaders takes for a request.
const commitTime = 500 * time.Millisecond

// fakeLeaders are the brokers of one topic.
type fakeLeaders struct {
	mu       sync.Mutex // protects the fields below
	leaders  []int32
	logs     map[int32][]string
	requests int
	largest  int // request, in bytes
	deleted  bool
	produced int // records
	// producers has the last batch of each producer id and partition.
	producers map[[2]int64]batch.Header
	pool      *Producers
	ids       int64 // allocated so far
	floor     int64
	idError   *kerr.Error
	// fault, if not nil, may return an error for a batch, and says whether the batch is appended even so.
	fault func(partition int32, size int) (_ *kerr.Error, appended bool)
}

func newFakeLeaders(partitions, brokers int) *fakeLeaders {
	c := &fakeLeaders{logs: map[int32][]string{}, producers: map[[2]int64]batch.Header{}}
	c.pool = NewProducers(100, func() int64 { return c.floor })
	for p := range partitions {
		c.leaders = append(c.leaders, int32(p%brokers))
	}
	return c
}

func (c *fakeLeaders) open(t *testing.T) *Topic {
	topic := &Topic{Name: "t"}
	topic.log = kafkaread.Reader{Topic: "t", Metadata: kafkaread.RequestFunc(c.describe), Broker: c.broker}
	if err := topic.log.Refresh(t.Context()); err != nil {
		t.Fatal(err)
	}
	return topic
}

func (c *fakeLeaders) describe(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if req.Key() == int16(kmsg.InitProducerID) {
		if c.idError != nil {
			return &kmsg.InitProducerIDResponse{ErrorCode: c.idError.Code}, nil
		}
		c.ids++
		return &kmsg.InitProducerIDResponse{ProducerID: c.floor + c.ids}, nil
	}
	topic := kmsg.MetadataResponseTopic{TopicID: [16]byte{1}}
	if c.deleted {
		topic.ErrorCode = kerr.UnknownTopicOrPartition.Code
	}
	for p, leader := range c.leaders {
		topic.Partitions = append(topic.Partitions, kmsg.MetadataResponseTopicPartition{Partition: int32(p), Leader: leader})
	}
	return &kmsg.MetadataResponse{Topics: []kmsg.MetadataResponseTopic{topic}}, nil
}

func (c *fakeLeaders) broker(id int32) kmsg.Requestor {
	return kafkaread.RequestFunc(func(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
		time.Sleep(commitTime)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.requests++
		c.largest = max(c.largest, len(req.AppendTo(nil)))
		var results []kmsg.ProduceResponseTopicPartition
		for _, p := range slices.Backward(req.(*kmsg.ProduceRequest).Topics[0].Partitions) {
			results = append(results, c.append(id, p))
		}
		return &kmsg.ProduceResponse{Topics: []kmsg.ProduceResponseTopic{{Partitions: results}}}, nil
	})
}

func (c *fakeLeaders) append(broker int32, p kmsg.ProduceRequestTopicPartition) kmsg.ProduceResponseTopicPartition {
	r := kmsg.ProduceResponseTopicPartition{Partition: p.Partition, BaseOffset: int64(len(c.logs[p.Partition]))}
	if c.leaders[p.Partition] != broker {
		r.ErrorCode = kerr.NotLeaderForPartition.Code
		return r
	}
	if c.fault != nil {
		if err, appended := c.fault(p.Partition, len(p.Records)); err != nil {
			r.ErrorCode = err.Code
			if !appended {
				return r
			}
		}
	}
	if !c.admit(p, &r) {
		return r
	}
	for scan := batch.Scan(p.Records); scan.Next(); {
		records, _ := new(batch.Opener).Records(scan.Header(), scan.Bytes(), 1<<30)
		_ = batch.Walk(scan.Header(), records, func(r *batch.Record) error {
			c.logs[p.Partition] = append(c.logs[p.Partition], string(r.Value))
			return nil
		})
	}
	return r
}

// admit applies the rules of partition.Producers.Check, and reports whether to append the batch.
func (c *fakeLeaders) admit(p kmsg.ProduceRequestTopicPartition, r *kmsg.ProduceResponseTopicPartition) bool {
	h, _ := batch.Parse(p.Records)
	key := [2]int64{h.ProducerID, int64(p.Partition)}
	last, known := c.producers[key]
	next := int32(0)
	if h.ProducerEpoch == last.ProducerEpoch {
		next = last.LastSequence() + 1
	}
	switch {
	case !h.HasProducerID() || !known:
	case h.ProducerEpoch == last.ProducerEpoch && h.BaseSequence == last.BaseSequence && h.Count == last.Count:
		r.BaseOffset = last.BaseOffset
		return false
	case h.BaseSequence != next:
		r.ErrorCode = kerr.OutOfOrderSequenceNumber.Code
		return false
	}
	h.BaseOffset = r.BaseOffset
	c.producers[key] = h
	return true
}

// produce sends distinct records to the partitions in turn, and checks each outcome against the logs.
func (c *fakeLeaders) produce(t *testing.T, topic *Topic, count, valueBytes, requestBytesMax int) []Outcome {
	t.Helper()
	records, first := make([]Record, count), c.produced
	c.produced += count
	for i := range records {
		records[i] = Record{Partition: int32(i % len(c.leaders)), Value: fmt.Appendf(nil, "%0*d", valueBytes, first+i)}
	}
	outcomes, err := topic.Produce(t.Context(), c.pool, records, requestBytesMax)
	if err != nil || c.largest > requestBytesMax {
		t.Fatalf("the largest request has %d bytes, and the error is %v", c.largest, err)
	}
	for i, o := range outcomes {
		log, value := c.logs[records[i].Partition], string(records[i].Value)
		if o.Err == nil && (o.Uncertain || log[o.Offset] != value) {
			t.Fatalf("record %d is not at its offset: %+v", i, o)
		}
		if at := slices.Index(log, value); at >= 0 && slices.Contains(log[at+1:], value) {
			t.Fatalf("record %d is stored twice: %+v", i, o)
		}
		if o.Err != nil && !o.Uncertain && slices.Contains(log, value) {
			t.Fatalf("record %d is stored: %+v", i, o)
		}
		if before := i - len(c.leaders); before >= 0 && o.Err == nil && (outcomes[before].Err != nil || outcomes[before].Offset >= o.Offset) {
			t.Fatalf("record %d has overtaken record %d", i, before)
		}
	}
	return outcomes
}

func failed(o Outcome) bool { return o.Err != nil }

func TestProduceWaitsForOneCommitOfAllLeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, began := newFakeLeaders(60, 3), time.Now()
		outcomes := c.produce(t, c.open(t), 500, 4, 1<<20)
		if commits := time.Since(began) / commitTime; slices.ContainsFunc(outcomes, failed) || c.requests != 3 || commits != 1 {
			t.Errorf("%d requests and %d commits in a row, want 3 and 1", c.requests, commits)
		}
	})
}

func TestProduceRepeatsOnlyTheBatchesOfAChangedLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFakeLeaders(6, 3)
		topic := c.open(t)
		c.leaders[0], c.leaders[1] = 2, 2
		outcomes := c.produce(t, topic, 60, 4, 1<<20)
		if slices.ContainsFunc(outcomes, failed) || c.requests != 4 {
			t.Errorf("%d requests, want 4: %+v", c.requests, outcomes)
		}
		for p, log := range c.logs {
			if len(log) != 10 {
				t.Errorf("partition %d has %d records, want 10", p, len(log))
			}
		}
	})
}

func TestProduceReportsEachPartitionsOwnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFakeLeaders(4, 1)
		c.leaders[0] = -1
		c.fault = func(p int32, _ int) (*kerr.Error, bool) {
			return map[int32]*kerr.Error{1: kerr.NotEnoughReplicas, 2: kerr.InvalidRecord}[p], false
		}
		outcomes := c.produce(t, c.open(t), 4, 4, 1<<20)
		for p, want := range []error{kerr.LeaderNotAvailable, kerr.NotEnoughReplicas, kerr.InvalidRecord, nil} {
			if o := outcomes[p]; !errors.Is(o.Err, want) || o.Uncertain || (want != nil && !strings.HasPrefix(o.Err.Error(), fmt.Sprint("produce to t-", p))) {
				t.Errorf("partition %d: %+v, want %v", p, o, want)
			}
		}
	})
}

func TestProduceStopsWhenTheTopicIsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFakeLeaders(2, 2)
		topic := c.open(t)
		c.leaders[1], c.deleted = 0, true
		if o := c.produce(t, topic, 2, 4, 1<<20); o[0].Err != nil || !errors.Is(o[1].Err, kerr.UnknownTopicOrPartition) || c.requests != 2 {
			t.Errorf("after %d requests: %+v", c.requests, o)
		}
	})
}

func TestOutcomesMatchTheLogsUnderFaults(t *testing.T) {
	for seed := range uint64(200) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				random := rand.New(rand.NewPCG(seed, 0))
				c, messageBytesMax := newFakeLeaders(1+random.IntN(12), 3), 300+random.IntN(3000)
				c.fault = func(p int32, size int) (*kerr.Error, bool) {
					switch n := random.IntN(20); {
					case size > messageBytesMax:
						return kerr.MessageTooLarge, false
					case n < 3:
						c.leaders[p] = random.Int32N(4) - 1
						return kerr.NotLeaderForPartition, n == 0
					case n == 3:
						return kerr.InvalidRecord, false
					}
					return nil, true
				}
				c.pool.countMax = random.IntN(24)
				requestBytesMax := requestOverhead + 200 + random.IntN(4000)
				for range 3 {
					c.produce(t, c.open(t), 1+random.IntN(200), 3+random.IntN(100), requestBytesMax)
				}
			})
		})
	}
}
