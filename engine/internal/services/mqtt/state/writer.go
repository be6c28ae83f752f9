package state

import (
	"slices"

	"cairn/engine/broker/batch"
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
	// Wall is the same moment in Unix milliseconds, or 0 if the clock was not trusted.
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

	open    batch.Builder
	sealed  [][]byte
	ends    []int64 // the offset after each sealed batch
	waiting int     // the size of the sealed batches
	codec   codec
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
func (w *Writer) Waiting() int { return w.waiting + w.open.Size() - batch.HeaderSize }

// Take returns the batches for the next append, and the offset after them. Waiting must be positive.
func (w *Writer) Take() (data []byte, end int64) {
	w.seal()
	n := 0
	for size := 0; n < len(w.sealed) && size < appendBytes; n++ {
		size += len(w.sealed[n])
	}
	if data, end = w.sealed[0], w.ends[n-1]; n > 1 {
		data = slices.Concat(w.sealed[:n]...)
	}
	w.sealed, w.ends, w.waiting = slices.Delete(w.sealed, 0, n), slices.Delete(w.ends, 0, n), w.waiting-len(data)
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
	data, _ := w.open.Build(make([]byte, 0, w.open.Size())) // fails only without records, or above 2 GiB
	w.sealed, w.ends = append(w.sealed, data), append(w.ends, w.Next)
	w.waiting += len(data)
	w.Position += int64(len(data))
	w.open.Reset(batch.Options{})
}
