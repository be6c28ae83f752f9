package shareserver

import (
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"cairn/engine/broker/group"
	"cairn/engine/broker/share"
	"cairn/engine/kafka/batch"
	"cairn/engine/storage/seglog"
)

const (
	// excerptSpanBytesMin is the size below which copying records saves too little.
	excerptSpanBytesMin = 1 << 10
	// excerptsBytesMax limits the excerpts that wait to be sent. Beyond it, whole batches are sent.
	excerptsBytesMax = 4 << 20
)

// excerpts cuts the acquired records out of their batches, for a member that acquires only a small
// part of them. Otherwise a worker that takes one job at a time would get the whole batch with each
// job. An excerpt is what compaction would leave of the batches, so every client can read it.
type excerpts struct {
	openMax int
	unsent  atomic.Int64 // bytes

	// mu protects open, and so bounds the memory. It is held during reads of the log.
	mu   sync.Mutex
	open *openBatch // nil unless it was used since the last sweep
}

// openBatch is the latest batch, which usually has the next job too.
type openBatch struct {
	partition group.Partition
	header    batch.Header
	records   []byte // decompressed; nil if they are unreadable
	opener    batch.Opener
	rebuilder batch.Rebuilder
}

// cut returns the batches of a span with only the records in the ranges, or nil if the span must be
// sent as it is. The caller must pass the result to sent.
func (e *excerpts) cut(p group.Partition, span seglog.Span, ranges []share.Range) (out []byte) {
	if span.Length < excerptSpanBytesMin {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.open == nil {
		e.open = new(openBatch)
	}
	bytesMax, buf := min(span.Length-1, excerptsBytesMax-int(e.unsent.Load())), make([]byte, batch.HeaderSize)
	for rest := span; rest.Length > 0; {
		h, err := readHeader(rest, 0, buf)
		if err != nil || h.Size() > e.openMax {
			return nil
		}
		if overlaps(ranges, h.BaseOffset, h.LastOffset()) {
			e.open.load(p, rest, h, e.openMax)
			if out, err = e.open.appendAcquired(out, ranges); err != nil || len(out) > bytesMax {
				return nil
			}
		}
		rest.Position, rest.Length = rest.Position+int64(h.Size()), rest.Length-h.Size()
	}
	e.unsent.Add(int64(len(out)))
	return out
}

func (e *excerpts) sent(excerpt []byte) { e.unsent.Add(-int64(len(excerpt))) }

// release frees the open batch.
func (e *excerpts) release() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.open = nil
}

// load opens the batch at the start of a span. It verifies the copy, which will get a new checksum.
func (o *openBatch) load(p group.Partition, span seglog.Span, h batch.Header, openMax int) {
	if o.partition == p && o.header == h {
		return
	}
	o.partition, o.header, o.records = p, h, nil
	whole := make([]byte, h.Size())
	if _, err := readHeader(span, 0, whole); err != nil || batch.VerifyCRC(whole) != nil {
		return
	}
	if records, err := o.opener.Records(&h, whole, openMax); err == nil {
		o.records = records
	}
}

// appendAcquired appends the batch with only the records in the ranges, unless it has none of them.
func (o *openBatch) appendAcquired(dst []byte, ranges []share.Range) ([]byte, error) {
	if o.records == nil {
		return nil, batch.ErrCorrupt
	}
	var keep []bool
	err := batch.Walk(&o.header, o.records, func(r *batch.Record) error {
		offset := o.header.BaseOffset + int64(r.OffsetDelta)
		keep = append(keep, overlaps(ranges, offset, offset))
		return nil
	})
	if err != nil || !slices.Contains(keep, true) {
		return dst, err
	}
	return o.rebuilder.Rebuild(dst, &o.header, o.records, keep, batch.NoHorizon)
}

// overlaps reports whether ascending ranges have any offset from first to last.
func overlaps(ranges []share.Range, first, last int64) bool {
	i := sort.Search(len(ranges), func(i int) bool { return ranges[i].Last >= first })
	return i < len(ranges) && ranges[i].First <= last
}
