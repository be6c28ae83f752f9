package kafkaread

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/retry"
)

// stored is a batch in the fake's log.
type stored struct {
	bytes       []byte
	first, next int64
	offsets     []int64 // of the records that compaction has left
	txn         *txn    // nil outside a transaction
	marker      bool
}

type txn struct {
	Transaction
	aborted bool
	marker  int64
}

// encode returns a batch whose records have their offsets as values.
func (s stored) encode() []byte {
	b := kmsg.RecordBatch{FirstOffset: s.first, Magic: 2, LastOffsetDelta: int32(s.next - s.first - 1), NumRecords: int32(len(s.offsets)), ProducerID: 1}
	for _, offset := range s.offsets {
		b.Records = binary.BigEndian.AppendUint64(b.Records, uint64(offset))
	}
	if s.txn != nil {
		b.Attributes, b.ProducerID = transactionalBit, s.txn.ProducerID
	}
	if s.marker {
		record := kmsg.Record{Key: []byte{0, 0, 0, 1}}
		if s.txn.aborted {
			record.Key[3] = 0
		}
		b.Attributes, b.NumRecords, b.Records = b.Attributes|controlBit, 1, record.AppendTo(nil)
	}
	b.Length = int32(recordsAt - lengthEnd + len(b.Records))
	return b.AppendTo(nil)
}

// fakeCluster has one partition on three brokers. Any request can meet a fault, while faults remain.
type fakeCluster struct {
	rand       *rand.Rand
	log        []stored
	start, end int64
	id         [16]byte
	gone       bool
	leader     int32
	faults     int
	// kafka hides the log start offset in errors, and can return no batch although it has one.
	kafka bool
}

func newFakeCluster(seed uint64) *fakeCluster {
	r := rand.New(rand.NewPCG(seed, 0))
	c := &fakeCluster{rand: r, id: [16]byte{1}, faults: r.IntN(25), kafka: r.IntN(2) == 0}
	open := map[int64]*txn{}
	for i := 0; i < 40 || len(open) > 0; i++ {
		c.end += []int64{0, 0, 0, 3, 1 << 33}[r.IntN(5)] // compaction has removed batches
		producer := r.Int64N(3)
		if i >= 40 && open[producer] == nil {
			continue
		}
		s := stored{first: c.end, next: c.end + 1, txn: open[producer]}
		s.marker = s.txn != nil && r.IntN(3) == 0
		if s.marker {
			s.txn.marker = s.first
			delete(open, producer)
		} else {
			if s.txn == nil && r.IntN(2) == 0 {
				s.txn = &txn{Transaction: Transaction{ProducerID: producer, FirstOffset: s.first}, aborted: r.IntN(2) == 0}
				open[producer] = s.txn
			}
			s.next += r.Int64N(4)
			for offset := s.first; offset < s.next; offset++ {
				if r.IntN(3) > 0 {
					s.offsets = append(s.offsets, offset)
				}
			}
		}
		s.bytes = s.encode()
		c.log, c.end = append(c.log, s), s.next
	}
	if !c.kafka {
		c.end += r.Int64N(3) // the log ends in a gap
	}
	return c
}

// fault reports whether to inject a fault that has a chance of one in n.
func (c *fakeCluster) fault(n int) bool {
	if c.faults == 0 || c.rand.IntN(n) > 0 {
		return false
	}
	c.faults--
	return true
}

// offset returns an offset at or near the start of a batch.
func (c *fakeCluster) offset() int64 {
	return min(c.log[c.rand.IntN(len(c.log))].first+c.rand.Int64N(3), c.end)
}

func (c *fakeCluster) reader() *Reader {
	immediately := func(_ context.Context, attempt func() error) (err error) {
		for range 100 {
			if err = attempt(); !retry.Temporary(err) {
				break
			}
		}
		return err
	}
	return &Reader{Topic: "t", TopicID: c.id, Metadata: c.broker(0), Broker: c.broker, Retry: immediately, EmptyIsGap: !c.kafka}
}

func (c *fakeCluster) broker(id int32) kmsg.Requestor {
	return RequestFunc(func(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
		switch {
		case c.fault(10):
			return nil, io.ErrUnexpectedEOF
		case c.fault(10):
			c.leader = c.rand.Int32N(3)
		case c.fault(20):
			c.start = max(c.start, c.offset())
		case c.fault(150):
			c.id[0]++
		case c.fault(300):
			c.gone = true
		}
		switch req := req.(type) {
		case *kmsg.FetchRequest:
			return c.fetch(id, req), nil
		case *kmsg.ListOffsetsRequest:
			return c.listOffsets(id, req), nil
		}
		return c.metadata(), nil
	})
}

func (c *fakeCluster) metadata() kmsg.Response {
	t := kmsg.MetadataResponseTopic{TopicID: c.id, Partitions: []kmsg.MetadataResponseTopicPartition{{Leader: c.leader}}}
	if c.gone {
		t = kmsg.MetadataResponseTopic{ErrorCode: kerr.UnknownTopicOrPartition.Code}
	} else if c.fault(4) {
		t.Partitions[0].Leader = c.rand.Int32N(4) - 1
	}
	return &kmsg.MetadataResponse{Topics: []kmsg.MetadataResponseTopic{t}}
}

func (c *fakeCluster) code(broker int32) int16 {
	switch {
	case c.gone, c.fault(20): // a new leader may not know the topic yet
		return kerr.UnknownTopicOrPartition.Code
	case broker != c.leader:
		return kerr.NotLeaderForPartition.Code
	}
	return 0
}

func (c *fakeCluster) listOffsets(broker int32, req *kmsg.ListOffsetsRequest) kmsg.Response {
	p := kmsg.ListOffsetsResponseTopicPartition{ErrorCode: c.code(broker), Offset: c.end}
	if req.Topics[0].Partitions[0].Timestamp == Earliest {
		p.Offset = c.start
	}
	if c.fault(5) {
		return &kmsg.ListOffsetsResponse{}
	} else if p.ErrorCode != 0 || c.fault(5) {
		p.Offset = -1
	}
	return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsResponseTopicPartition{p}}}}
}

func (c *fakeCluster) fetch(broker int32, req *kmsg.FetchRequest) kmsg.Response {
	from, p := req.Topics[0].Partitions[0].FetchOffset, kmsg.NewFetchResponseTopicPartition()
	switch code := c.code(broker); {
	case c.fault(15): // throttled
		return &kmsg.FetchResponse{}
	case req.Topics[0].TopicID != c.id:
		p.ErrorCode = kerr.UnknownTopicID.Code
	case code != 0:
		p.ErrorCode = code
	case from < c.start:
		p.ErrorCode = kerr.OffsetOutOfRange.Code
		if !c.kafka {
			p.LogStartOffset = c.start
		}
	default:
		c.read(&p, from, req.IsolationLevel == 1, int(req.MaxBytes))
	}
	return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{TopicID: req.Topics[0].TopicID, Partitions: []kmsg.FetchResponseTopicPartition{p}}}}
}

func (c *fakeCluster) read(p *kmsg.FetchResponseTopicPartition, from int64, committed bool, bytesMax int) {
	rest := slices.DeleteFunc(slices.Clone(c.log), func(s stored) bool { return s.next <= from })
	visible := c.end
	if len(rest) > 0 && c.fault(4) { // a new leader is behind, possibly in a gap
		visible = rest[c.rand.IntN(min(len(rest), 2))].first
	}
	p.LogStartOffset, p.HighWatermark, p.LastStableOffset = c.start, visible, visible
	if committed {
		p.HighWatermark = c.end
	}
	for i, s := range rest {
		if s.first < visible {
			p.RecordBatches = append(p.RecordBatches, s.bytes...)
		}
		if i == 0 {
			bytesMax = max(bytesMax, len(s.bytes))
		}
		if committed && s.marker && s.txn.aborted {
			p.AbortedTransactions = append(p.AbortedTransactions, s.txn.Transaction)
		}
	}
	if c.fault(15) {
		bytesMax = 1 + c.rand.IntN(recordsAt-1)
	} else if c.kafka && c.fault(10) {
		bytesMax = 0
	}
	p.RecordBatches = p.RecordBatches[:min(bytesMax, len(p.RecordBatches))]
}

// records returns the offsets in a range that a consumer must see.
func (c *fakeCluster) records(from, end int64, committed bool) (offsets []int64) {
	for _, s := range c.log {
		hidden := committed && s.txn != nil && s.txn.aborted
		for _, offset := range s.offsets {
			if !hidden && offset >= from && offset < end {
				offsets = append(offsets, offset)
			}
		}
	}
	return offsets
}

// shown returns the offsets in a range that a chunk has. It fails if the chunk has an incomplete batch.
func shown(c Chunk, from, end int64) (offsets []int64, _ error) {
	filter := NewFilter(c.AbortedTransactions)
	for rest := c.RecordBatches; len(rest) > 0; {
		var b kmsg.RecordBatch
		if err := b.ReadFrom(rest); err != nil || b.FirstOffset >= end {
			return nil, fmt.Errorf("a batch at offset %d: %v", b.FirstOffset, err)
		}
		if !filter.Skips(rest[:lengthEnd+b.Length]) {
			for value := range slices.Chunk(b.Records, 8) {
				if offset := int64(binary.BigEndian.Uint64(value)); offset >= from && offset < end {
					offsets = append(offsets, offset)
				}
			}
		}
		rest = rest[lengthEnd+b.Length:]
	}
	return offsets, nil
}

// Each chunk continues the previous one, and has exactly the records of its offsets or says that they
// were deleted. Only the loss of the topic ends a read early.
func TestEveryRecordIsReadOnceOrReportedAsDeleted(t *testing.T) {
	seen := map[string]int{}
	for seed := range uint64(2000) {
		c := newFakeCluster(seed)
		r, id, committed := c.reader(), c.id, c.rand.IntN(2) == 0
		from, end := c.offset(), c.end
		if c.rand.IntN(2) == 0 {
			end = c.offset()
		}
		for from < end {
			chunk, err := r.Fetch(t.Context(), 0, from, end, c.rand.Int32N(400), committed)
			if errors.Is(err, ErrTopicDeleted) && (c.gone || c.id != id) {
				seen["a lost topic"]++
				break
			}
			if err != nil || chunk.Next <= from || chunk.Next > end || r.TopicID != id {
				t.Fatalf("seed %d: offsets %d to %d continue at %d in topic %x: %v", seed, from, end, chunk.Next, r.TopicID[0], err)
			}
			want := c.records(from, chunk.Next, committed)
			if chunk.Deleted {
				seen[fmt.Sprint("deleted records, kafka=", c.kafka)]++
				want = nil
				if chunk.Next > c.start || chunk.LogStartOffset < chunk.Next {
					t.Fatalf("seed %d: offsets before %d count as deleted, but the log starts at %d", seed, chunk.Next, c.start)
				}
			} else if len(chunk.RecordBatches) == 0 {
				seen["a gap at the end"]++
			}
			if got, err := shown(chunk, from, end); err != nil || !slices.Equal(got, want) {
				t.Fatalf("seed %d: offsets %d to %d have %v, want %v: %v", seed, from, chunk.Next, got, want, err)
			}
			from = chunk.Next
		}
	}
	if len(seen) != 4 {
		t.Errorf("the seeds cover only %v", seen)
	}
}

func TestOffsetsComeFromTheLeader(t *testing.T) {
	for seed := range uint64(300) {
		c := newFakeCluster(seed)
		r := c.reader()
		for _, timestamp := range []int64{Earliest, Latest} {
			found, err := r.Offsets(t.Context(), []int32{0}, timestamp, false)
			want := map[int64]int64{Earliest: c.start, Latest: c.end}[timestamp]
			lost := errors.Is(err, ErrTopicDeleted) && (c.gone || c.id != r.TopicID)
			if !lost && (err != nil || found[0] != want) {
				t.Fatalf("seed %d: timestamp %d has the offset %v, want %d: %v", seed, timestamp, found, want, err)
			}
		}
	}
}

func TestOneRequestForSeveralTopics(t *testing.T) {
	batch := stored{first: 5, next: 7, offsets: []int64{5, 6}}.encode()
	corrupt := slices.Clone(batch)
	corrupt[magicAt] = 9
	legacy := (&kmsg.MessageV1{Offset: 6, MessageSize: 22, Magic: 1}).AppendTo(nil)
	cases := []struct {
		response *kmsg.FetchResponseTopicPartition
		next     int64
		err      error
	}{
		{&kmsg.FetchResponseTopicPartition{RecordBatches: batch}, 7, nil},
		{&kmsg.FetchResponseTopicPartition{RecordBatches: legacy}, 7, nil},
		{&kmsg.FetchResponseTopicPartition{RecordBatches: slices.Concat(batch, corrupt)}, 7, nil},
		{&kmsg.FetchResponseTopicPartition{RecordBatches: corrupt}, 5, kerr.CorruptMessage},
		{&kmsg.FetchResponseTopicPartition{HighWatermark: 9}, 5, ErrNoRecords}, // the response is full
		{nil, 5, ErrNoRecords},
		{&kmsg.FetchResponseTopicPartition{ErrorCode: kerr.OffsetOutOfRange.Code, LogStartOffset: 20}, 9, nil},
		{&kmsg.FetchResponseTopicPartition{ErrorCode: kerr.OffsetOutOfRange.Code}, 5, kerr.OffsetOutOfRange}, // the log was truncated
	}
	var reads []Read
	var resp kmsg.FetchResponse
	for i, c := range cases {
		reads = append(reads, Read{Partition: Partition{Topic: fmt.Sprint(i)}, From: 5, End: 9})
		if c.response != nil {
			resp.Topics = slices.Insert(resp.Topics, 0, kmsg.FetchResponseTopic{Topic: fmt.Sprint(i), Partitions: []kmsg.FetchResponseTopicPartition{*c.response}})
		}
	}
	chunks, err := Fetch(t.Context(), RequestFunc(func(context.Context, kmsg.Request) (kmsg.Response, error) { return &resp, nil }), reads, 1, false)
	if err != nil {
		t.Fatal(err)
	}
	for i, c := range cases {
		if got := chunks[i]; got.Next != c.next || !errors.Is(got.Err, c.err) {
			t.Errorf("topic %d continues at %d, want %d: %v", i, got.Next, c.next, got.Err)
		}
	}
}

func FuzzBatches(f *testing.F) {
	for _, s := range newFakeCluster(1).log[:8] {
		f.Add(s.bytes, s.first, uint16(2))
	}
	f.Fuzz(func(t *testing.T, data []byte, from int64, length uint16) {
		from = max(from>>1, 0)
		end := from + int64(length)
		size, next, _ := cut(data, from, end)
		if size > len(data) || next < from || next > end {
			t.Fatalf("%d bytes, and offsets %d to %d continue at %d", size, from, end, next)
		}
		if size > 0 && data[magicAt] == 2 {
			NewFilter([]Transaction{{ProducerID: 1}}).Skips(data[:lengthEnd+binary.BigEndian.Uint32(data[lengthAt:])])
		}
	})
}
