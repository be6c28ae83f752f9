package backup

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/kafkaread"
	"cairn/engine/storage/backup/archive"
)

// history is a partition's log with interleaved transactions, and what is known about each batch.
type history struct {
	batches []loggedBatch
	end     int64
}

type loggedBatch struct {
	bytes       []byte
	first, next int64
	marker      bool
	txn         *loggedTransaction // nil outside a transaction
}

type loggedTransaction struct {
	transaction
	markerOffset int64 // -1 while the transaction is open
	committed    bool
}

func mustBuild(t *testing.T, opts batch.Options, records int) []byte {
	b := batch.NewBuilder(opts)
	for range records {
		b.Append(1000, nil, []byte("v"))
	}
	out, err := b.Build(nil)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func randomHistory(t *testing.T, r *rand.Rand) (h history) {
	open := map[int64]*loggedTransaction{}
	for range 60 {
		opts := batch.NewOptions()
		opts.BaseOffset, opts.ProducerID, opts.ProducerEpoch, opts.BaseSequence = h.end, r.Int64N(4), 0, 0
		b := loggedBatch{first: h.end, next: h.end + 1, txn: open[opts.ProducerID]}
		if b.marker = b.txn != nil && r.IntN(3) == 0; b.marker {
			b.txn.markerOffset, b.txn.committed = h.end, r.IntN(2) == 0
			outcome := batch.Marker{Type: batch.Abort}
			if b.txn.committed {
				outcome.Type = batch.Commit
			}
			b.bytes, _ = batch.BuildMarker(nil, opts, 1000, outcome)
			delete(open, opts.ProducerID)
		} else {
			if opts.Transactional = opts.ProducerID > 0; opts.Transactional && b.txn == nil { // producer 0 is only idempotent
				b.txn = &loggedTransaction{transaction: transaction{ProducerID: opts.ProducerID, FirstOffset: h.end}, markerOffset: -1}
				open[opts.ProducerID] = b.txn
			}
			b.next += r.Int64N(3)
			b.bytes = mustBuild(t, opts, int(b.next-b.first))
		}
		h.batches, h.end = append(h.batches, b), b.next
	}
	return h
}

// fetch returns a few batches from an offset and a part of the next batch, as a broker would. It also
// lists the aborted transactions that reach the offset.
func (h *history) fetch(r *rand.Rand, from int64) (data []byte, aborted []transaction) {
	i := slices.IndexFunc(h.batches, func(b loggedBatch) bool { return b.next > from })
	last := min(i+1+r.IntN(6), len(h.batches))
	for _, b := range h.batches[i:last] {
		data = append(data, b.bytes...)
	}
	if last < len(h.batches) {
		data = append(data, h.batches[last].bytes[:r.IntN(len(h.batches[last].bytes))]...)
	}
	for _, b := range h.batches[i:] {
		if b.marker && !b.txn.committed {
			aborted = append(aborted, b.txn.transaction)
		}
	}
	return data, aborted
}

// recordOffsets returns the offsets of the records in valid batches that belong to no producer.
func recordOffsets(t *testing.T, b []byte) (offsets []int64) {
	for scan := batch.Scan(b); scan.Next(); {
		h := scan.Header()
		if err := batch.VerifyCRC(scan.Bytes()); err != nil || h.HasProducerID() || h.Attributes.Transactional() {
			t.Fatalf("batch %+v: %v", h, err)
		}
		for i := range int64(h.Count) {
			offsets = append(offsets, h.BaseOffset+i)
		}
	}
	return offsets
}

// A backup has exactly the records whose transaction was committed before the end offset.
func TestOnlyCommittedRecordsAreCopied(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		h := randomHistory(t, r)
		point := sourceRange{end: h.batches[r.IntN(len(h.batches))].next}
		point.stable = point.end
		var want []int64
		for _, b := range h.batches {
			decided := b.txn == nil || b.txn.markerOffset >= 0 && b.txn.markerOffset < point.end
			if !decided {
				point.stable = min(point.stable, b.first)
			}
			for o := b.first; o < min(b.next, point.end) && decided && !b.marker && (b.txn == nil || b.txn.committed); o++ {
				want = append(want, o)
			}
		}
		leader := kafkaread.RequestFunc(func(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
			fetch, p := req.(*kmsg.FetchRequest), kmsg.FetchResponseTopicPartition{}
			p.RecordBatches, p.AbortedTransactions = h.fetch(r, fetch.Topics[0].Partitions[0].FetchOffset)
			if fetch.IsolationLevel == 0 {
				p.AbortedTransactions = nil
			}
			return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{p}}}}, nil
		})
		f := &fetcher{log: kafkaread.Reader{
			Locate: func(int32) (_, _ int32, _ error) { return 1, -1, nil }, Broker: func(int32) kmsg.Requestor { return leader },
		}}
		var got []int64
		err := copyCommitted(point, f.reader(t.Context()), func(b []byte) error {
			got = append(got, recordOffsets(t, b)...)
			return nil
		})
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("seed %d, %+v:\ngot  %v\nwant %v", seed, point, got, want)
		}
	}
}

// A corrupt batch must not get a new, correct CRC.
func TestCorruptBatchesAreNotCopied(t *testing.T) {
	b := mustBuild(t, batch.NewOptions(), 2)
	b[len(b)-2] ^= 1
	if _, err := batchesBelow(b, 2); err == nil {
		t.Error("the batch was accepted")
	}
}

func TestAShortOldMessageIsNotSkipped(t *testing.T) {
	message := []byte{7: 2, 11: 23, 16: 1, 34: 'x'}
	if _, err := batchesBelow(append(mustBuild(t, batch.NewOptions(), 2), message...), 3); err == nil {
		t.Error("the message was skipped")
	}
}

// Packed logs have no gaps, end at the end offset, and keep each record's offset.
func TestPackedLogsHaveNoGaps(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		gap := func() int64 { return []int64{0, 0, 1, 7, spanMax - 1, 3 * spanMax}[r.IntN(6)] }
		logs := map[archive.Partition][]byte{}
		k := &packer{bytesMax: 60 + r.IntN(400), flush: func(pieces []piece) error {
			for i, p := range pieces {
				if i > 0 && pieces[i-1].Partition == p.Partition {
					t.Fatalf("seed %d: a chunk has two pieces of %v", seed, p.Partition)
				}
				logs[p.Partition] = append(logs[p.Partition], p.batches...)
			}
			return nil
		}}
		want, ends := map[archive.Partition][]int64{}, map[archive.Partition]int64{}
		for i := range int32(4) {
			p, end := archive.Partition{Index: i}, gap()
			for range r.IntN(5) {
				opts, n := batch.NewOptions(), 1+r.IntN(20)
				opts.BaseOffset = end
				b := mustBuild(t, opts, n)
				want[p], end = append(want[p], recordOffsets(t, b)...), end+int64(n)+gap()
				_ = k.add(p, b) // flush does not fail
			}
			_, ends[p] = k.finish(p, end), end
		}
		_ = k.drain()
		for p, end := range ends {
			next := int64(0)
			for scan := batch.Scan(logs[p]); scan.Next(); next = scan.Header().NextOffset() {
				if h := scan.Header(); h.BaseOffset != next || h.LastOffsetDelta >= spanMax {
					t.Fatalf("seed %d: batch %+v follows offset %d", seed, h, next)
				}
			}
			if got := recordOffsets(t, logs[p]); next != end || !slices.Equal(got, want[p]) {
				t.Fatalf("seed %d: the log ends at %d with records %v, want %d and %v", seed, next, got, end, want[p])
			}
		}
	}
}
