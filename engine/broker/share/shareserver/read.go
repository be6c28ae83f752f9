package shareserver

import (
	"errors"
	"fmt"
	"slices"

	"cairn/engine/broker/replica"
	"cairn/engine/broker/share"
	"cairn/engine/kafka/batch"
	"cairn/engine/storage/seglog"
	"cairn/platform/sockio"
)

// skipsMax limits how often one attempt moves past gaps and aborted records, so that
// acknowledgements need not wait long for the partition.
const skipsMax = 32

// acquired is the result of an attempt to acquire records.
type acquired struct {
	ranges []share.Range
	span   seglog.Span // the batches with those records; must be released
	// partial is set if the records are at most half of the span's. excerpt may then replace it.
	partial bool
	excerpt []byte
	// again asks for another attempt at once. loading is set while a response of the coordinator is
	// due.
	again, loading bool
	// refusal says why the coordinator will not load the state.
	refusal string
}

// records returns what the response carries.
func (a *acquired) records() sockio.Part {
	if a.excerpt != nil {
		return sockio.Part{Bytes: a.excerpt}
	}
	return sockio.Part{File: a.span.File, Position: a.span.Position, Length: int64(a.span.Length)}
}

// readLimit is the space that a response has left. If first is set, it takes one batch of any size.
type readLimit struct {
	bytes int
	first bool
}

// join notes that a session starts to use the partition.
func (p *partition) join() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.store.checks++
}

// delivers reports whether records may be acquired. While the state cannot be stored, they would
// all be delivered again after a restart. p.mu is held.
func (p *partition) delivers() bool {
	return p.window != nil && p.store.checked >= p.store.checks && p.store.refusal == nil
}

// awaitsFuller reports whether the next leader will have records that this one has deleted for local
// space. The window must then not move past them.
func (p *partition) awaitsFuller(v *replica.View) bool {
	if v.SharedStart() == v.Start || p.s.deps.AwaitsFuller == nil {
		return false
	}
	t := p.s.deps.Catalog().TopicByID(p.id.Topic)
	return t != nil && p.s.deps.AwaitsFuller(t.Partition(p.id.Number))
}

// acquire locks records for the member of a session, and finds their batches.
func (p *partition) acquire(n *session, d share.Demand, limit readLimit) (out acquired, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.delivers() {
		p.startStore()
		if a := p.store.refusal; a != nil && !a.Err.Retriable {
			out.refusal = a.Message
		}
		out.again, out.loading = p.dropped, p.store.refusal == nil
		return out, nil
	}
	defer p.settle()
	p.usedUntil = p.s.now() + sweepInterval
	committed := p.configure().ReadCommitted
	for range skipsMax {
		v := p.replica.View()
		if n.closed.Load() || !p.leads(v) || p.awaitsFuller(v) {
			return out, nil
		}
		p.window.Trim(v.Start)
		first, end := p.window.Next(d)
		r, err := readBatches(v, first, end, committed, limit)
		if errors.Is(err, seglog.ErrOutOfRange) {
			return out, nil // retention has outdated the view, which wakes the fetch
		}
		if err != nil || len(r.batches) == 0 {
			return out, err
		}
		if out.ranges = p.window.Acquire(p.s.now(), d, r.batches); len(out.ranges) > 0 {
			out.span, out.partial = r.covering(out.ranges)
			return out, nil
		}
		r.span.Release()
	}
	return acquired{again: true}, nil
}

// backlog returns how many bytes are ready for delivery, counting to about most. If it cannot tell,
// it returns most, so that the caller tries to acquire them.
func (p *partition) backlog(d share.Demand, most int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	v := p.replica.View()
	if !p.delivers() || !p.leads(v) {
		return most
	}
	visible := visibleEnd(v, p.configure().ReadCommitted)
	first, _ := p.window.Next(d)
	span, err := v.Log.Read(first, most, visible, true)
	if err != nil {
		return most
	}
	defer span.Release()
	if span.Length > 0 && span.Length < most { // a span ends with its segment, where the log may continue
		last, err := v.Log.Read(visible-1, 0, visible, true)
		defer last.Release()
		if err != nil || last.Position+int64(last.Length) != span.Position+int64(span.Length) {
			return most
		}
	}
	return span.Length
}

func visibleEnd(v *replica.View, committed bool) int64 {
	if committed {
		return v.LastStable
	}
	return v.HighWatermark
}

// reading is a range of a log, with the offsets and sizes of its complete batches.
type reading struct {
	span    seglog.Span
	batches []share.Batch
	sizes   []int
	hasJobs bool // a batch is neither hidden nor a marker
}

// readBatches finds the batches with the offsets from first up to end. It copies only their
// headers. If there are batches, the caller must release the span.
func readBatches(v *replica.View, first, end int64, committed bool, limit readLimit) (r reading, err error) {
	visible := visibleEnd(v, committed)
	if first >= min(end, visible) {
		return r, nil
	}
	var aborted []seglog.AbortedTxn
	if end = batchEnd(v, end, visible); committed {
		r.span, aborted, err = v.Log.ReadCommitted(first, limit.bytes, end, limit.first)
	} else {
		r.span, err = v.Log.ReadVerified(seglog.Consumer, first, limit.bytes, end, limit.first)
	}
	buf := make([]byte, batch.HeaderSize)
	for at := 0; at+batch.HeaderSize <= r.span.Length && len(r.batches) < share.InFlightMax; {
		var h batch.Header
		if h, err = readHeader(r.span, at, buf); err != nil || h.Size() > r.span.Length-at {
			break
		}
		at += h.Size()
		r.batches = append(r.batches, share.Batch{
			First: h.BaseOffset, End: h.NextOffset(), Hidden: h.Count == 0 || isAborted(&h, aborted), Sparse: int64(h.Count) < h.NextOffset()-h.BaseOffset,
		})
		r.sizes = append(r.sizes, h.Size())
		r.hasJobs = r.hasJobs || (!r.batches[len(r.batches)-1].Hidden && !h.Attributes.Control())
	}
	if err != nil || len(r.batches) == 0 {
		r.span.Release()
		return reading{}, err
	}
	return r, nil
}

// batchEnd rounds an offset up to the end of a batch, but not beyond visible. Without this limit,
// each small fetch would verify the checksums of as many bytes as the client allows. The read that
// follows reports any error.
func batchEnd(v *replica.View, offset, visible int64) int64 {
	if offset >= visible {
		return visible
	}
	span, err := v.Log.Read(offset-1, 0, visible, true)
	defer span.Release()
	if err == nil && span.Length > 0 {
		if h, err := readHeader(span, 0, make([]byte, batch.HeaderSize)); err == nil && h.NextOffset() >= offset {
			return min(h.NextOffset(), visible)
		}
	}
	return visible
}

func readHeader(span seglog.Span, at int, buf []byte) (batch.Header, error) {
	if n, err := span.File.ReadAt(buf, span.Position+int64(at)); n < len(buf) {
		return batch.Header{}, fmt.Errorf("read a batch header: %w", err)
	}
	return batch.Parse(buf)
}

// isAborted is false for markers. As in Kafka, clients acquire those, and acknowledge them as gaps.
func isAborted(h *batch.Header, aborted []seglog.AbortedTxn) bool {
	return h.Attributes.Transactional() && !h.Attributes.Control() && slices.ContainsFunc(aborted, func(t seglog.AbortedTxn) bool {
		return t.ProducerID == h.ProducerID && t.FirstOffset <= h.LastOffset() && h.BaseOffset <= t.LastOffset
	})
}

// covering narrows the span to the batches with the ranges, and reports whether those have at most
// half of their offsets. It keeps at least one batch even if the ranges are a gap, because clients
// ignore a partition without records.
func (r *reading) covering(ranges []share.Range) (span seglog.Span, partial bool) {
	first, last := ranges[0].First, ranges[len(ranges)-1].Last
	var wanted, covered int64
	for _, a := range ranges {
		wanted += a.Last - a.First + 1
	}
	span = r.span
	span.Length = 0
	for i, b := range r.batches {
		if b.End <= first {
			span.Position += int64(r.sizes[i])
		} else if b.First <= last || span.Length == 0 {
			span.Length += r.sizes[i]
			covered += b.End - b.First
		}
	}
	return span, 2*wanted <= covered
}
