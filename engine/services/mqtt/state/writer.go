package state

import (
	"slices"

	"cairn/engine/kafka/batch"
)

const (
	// batchBytes is the size at which a batch ends. Reading one message reads its whole batch.
	batchBytes = 16 << 10
	// appendBytes is the size at which an append ends.
	appendBytes = 512 << 10
)

// fence is the record that a new hub commits before it loads the log.
type fence struct{}

func (*fence) fields(c *codec)     { c.kind(kindFence) }
func (*fence) apply(*State, int64) {}

// Fence returns the batch that a new hub commits first. That commits the records of earlier hubs too.
func Fence(timestamp int64) []byte {
	w := Writer{Timestamp: timestamp}
	w.put(&fence{})
	data, _ := w.Take()
	return data
}

// Header is the first record of each batch, except those of a fence or a checkpoint.
type Header struct {
	Time Time
	// Wall is the same moment in Unix milliseconds. Older releases wrote 0 without a synchronised clock.
	Wall int64
	// Position is the number of bytes that were ever appended before this batch.
	Position int64
	// The latest checkpoint has the offsets from Checkpoint to below CheckpointEnd. Both are 0 before
	// the first.
	Checkpoint, CheckpointEnd int64
}

func (r *Header) fields(c *codec) {
	c.kind(kindHeader)
	number(c, &r.Time)
	number(c, &r.Wall)
	number(c, &r.Position)
	number(c, &r.Checkpoint)
	number(c, &r.CheckpointEnd)
}

func (*Header) apply(*State, int64) {}

// Writer turns records into batches. It knows their offsets in advance, because the log has no other
// writer.
type Writer struct {
	// Header is that of the next batch. The caller keeps its times current, and Timestamp too.
	Header
	Timestamp int64
	// Next is the offset of the next record.
	Next int64

	open      batch.Builder
	sealed    []byte // whole batches
	oversized bool   // sealed is the rest of a buffer that is too large to reuse
	codec     codec
}

// Add adds a record, and returns its offset.
func (w *Writer) Add(r Record) int64 {
	if w.open.Size() >= batchBytes {
		w.seal()
	}
	if w.open.Count() == 0 {
		w.put(&w.Header)
	}
	w.put(r)
	return w.Next - 1
}

// AddCheckpoint adds a checkpoint of s, and returns its size.
func (w *Writer) AddCheckpoint(s *State) int64 {
	w.seal()
	p, size := part{begin: Mark{w.Next, w.Position}}, 0
	p.begin.apply(s, w.Next)
	flush := func() {
		w.put(&p)
		w.seal()
		p.records, size = p.records[:0], 0
	}
	s.snapshot(func(r Record) {
		value := slices.Clone(w.encode(r))
		if p.records, size = append(p.records, value), size+len(value); size >= batchBytes {
			flush()
		}
	})
	p.last = true
	flush()
	w.Checkpoint, w.CheckpointEnd = p.begin.Offset, w.Next
	w.put(&w.Header)
	return w.Position - p.begin.Position
}

// Waiting returns about how many bytes have been added and not taken.
func (w *Writer) Waiting() int { return len(w.sealed) + w.open.Size() - batch.HeaderSize }

// Take returns the batches for the next append, and the offset after them. Waiting must be positive.
func (w *Writer) Take() (data []byte, end int64) {
	w.seal()
	size := 0
	for scan := batch.Scan(w.sealed); size < appendBytes && scan.Next(); {
		size, end = size+scan.Header().Size(), scan.Header().NextOffset()
	}
	switch data = slices.Clone(w.sealed[:size]); {
	case size < len(w.sealed):
		w.sealed, w.oversized = w.sealed[size:], true
	case w.oversized || size > appendBytes:
		w.sealed, w.oversized = nil, false
	default:
		w.sealed = w.sealed[:0]
	}
	return data, end
}

// encode returns bytes that are valid until the next call.
func (w *Writer) encode(r Record) []byte {
	w.codec.b = w.codec.b[:0]
	r.fields(&w.codec)
	return w.codec.b
}

func (w *Writer) put(r Record) {
	if w.open.Count() == 0 {
		options := batch.NewOptions()
		options.BaseOffset = w.Next
		w.open.Reset(options)
	}
	w.open.Append(w.Timestamp, nil, w.encode(r))
	w.Next++
}

func (w *Writer) seal() {
	if w.open.Count() == 0 {
		return
	}
	w.sealed, _ = w.open.Build(w.sealed) // fails only without records, or above 2 GiB
	w.Position += int64(w.open.Size())
	w.open.Reset(batch.Options{})
}
