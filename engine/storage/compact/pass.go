package compact

import (
	"errors"
	"fmt"
	"time"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/seglog"
)

// ErrNoProgress means that the keys of the first dirty batch do not fit in the offset map.
var ErrNoProgress = errors.New("a single batch has more keys than the compaction offset map can hold")

// Bounds limits the memory of a pass.
type Bounds struct {
	// MapBytesMax limits the size of the offset map (log.cleaner.dedupe.buffer.size), and MapLoad
	// is its load factor (log.cleaner.io.buffer.load.factor). With a smaller map, a log needs more
	// passes.
	MapBytesMax int64
	MapLoad     float64
	// OpenBytesMax limits the decompressed size of a batch. A larger batch is kept unchanged.
	OpenBytesMax int
}

// Work is a log to be compacted.
type Work struct {
	View     seglog.View
	Look     Look // the result of Examine for View
	Settings Settings
	// Producers holds the last offset and epoch of each active producer, by producer id. It must
	// have been read after View was taken.
	Producers map[int64]Last
	Now       Time
	Bounds    Bounds
	// KeepPurgeable keeps tombstones and transaction markers even after their delete horizon. It is
	// set while a follower is copying the log, because removing them would force the follower to
	// start over.
	KeepPurgeable bool
	// Spare lists offset ranges [from, to) whose committed records are all kept. The caller must not
	// store such a pass's CleanedTo, because a kept record may be superseded.
	Spare [][2]int64
	// GraceMs delays every delete horizon by the steps of the clock that do not count as age
	// (clock.Now.Grace).
	GraceMs int64
	// Age, if set, ages the delete horizons that a step back has left in the future (clock.Now.Age).
	Age func(timestamp int64) time.Duration
}

// Done counts the work that a pass has done.
type Done struct {
	Read, Written           int64 // bytes of log
	RecordsSeen, RecordsOut int64
}

// Pass is one compaction of one log. Call Advance repeatedly to run it. Whenever Advance returns a
// rewritten segment, the caller must have it swapped into the log, and then call Replaced. Call
// Abort to end a pass early.
type Pass struct {
	w      Work
	done   Done
	rules  rules
	groups []group // groups of segments still to be rewritten; nil while the keys are being read

	part   int // index of the view's segment being read
	reader *seglog.Batches

	out     *seglog.Rewrite
	ready   bool          // the output segment is sealed and waits to be swapped in
	dropped *batch.Header // the last batch read, if it was dropped entirely

	opener  batch.Opener
	rebuild batch.Rebuilder
	buf     []byte
	keep    []bool
}

// NewPass begins a pass over a log that is due. It reads nothing yet.
func NewPass(w Work) *Pass {
	p := &Pass{w: w}
	p.rules = rules{producers: w.Producers, now: w.Now, graceMs: w.GraceMs, age: w.Age, horizon: w.Now.Ms + w.Settings.DeleteRetention.Milliseconds(), end: w.Look.Dirty}
	p.rules.keep, p.rules.spare = w.KeepPurgeable, w.Spare
	p.rules.latest = NewOffsetMap(w.Look.Limit-w.Look.Dirty, w.Bounds.MapBytesMax, w.Bounds.MapLoad)
	return p
}

// Advance reads and writes about the given number of bytes. If it returns a Rewrite, that segment
// is sealed and ready to replace the segments that were read. The boolean result is true when the
// pass is complete and CleanedTo is valid.
//
// Errors: seglog.ErrOutOfRange if the log was truncated or lost segments after the view was taken;
// seglog.ErrCorrupt, ErrFull, ErrFailed and ErrClosed; ErrNoProgress.
func (p *Pass) Advance(budget int64) (ready *seglog.Rewrite, over bool, err error) {
	if p.w.View.Cut() {
		// The log was truncated, so abort, as Kafka's LogCleanerManager.abortCleaning does.
		return nil, false, fmt.Errorf("compact: the log was truncated: %w", seglog.ErrOutOfRange)
	}
	start := p.done.Read + p.done.Written
	for p.done.Read+p.done.Written-start < budget {
		if p.groups == nil {
			err = p.readKeys()
		} else if len(p.groups) == 0 {
			return nil, true, nil
		} else {
			ready, err = p.rewrite()
		}
		if err != nil || ready != nil {
			return ready, false, err
		}
	}
	return nil, false, nil
}

// Replaced tells the pass that the Rewrite from Advance has been swapped in.
func (p *Pass) Replaced() { p.out, p.ready, p.rules.purged = nil, false, 0 }

// Purged returns the offset after the last expired tombstone or marker removed from the segment
// that Advance just returned, or 0 if none was removed.
func (p *Pass) Purged() int64 { return p.rules.purged }

// Abort discards any segment that has not been swapped in, and closes all files.
func (p *Pass) Abort() error {
	p.close()
	if p.out == nil {
		return nil
	}
	out := p.out
	p.out = nil
	return out.Discard()
}

// CleanedTo is the offset before which the log is compacted once the pass is over.
func (p *Pass) CleanedTo() int64 { return p.rules.end }

// Done returns the bytes and records that the pass has processed so far.
func (p *Pass) Done() Done { return p.done }

func (p *Pass) close() {
	if p.reader != nil {
		p.reader.Close()
		p.reader = nil
	}
}

// next returns the next batch of segment p.part. At the end of the segment it returns nil and moves
// on to the next segment.
func (p *Pass) next() (*batch.Header, []byte, error) {
	if p.reader == nil {
		r, err := p.w.View.Batches(p.part)
		if err != nil {
			return nil, nil, err
		}
		p.reader = r
	}
	h, whole, err := p.reader.Next()
	if err != nil {
		return nil, nil, err
	}
	if h == nil {
		p.close()
		p.part++
		return nil, nil, nil
	}
	p.done.Read += int64(len(whole))
	return h, whole, p.rules.txns.load(h)
}

// readKeys adds the keys of the next dirty batch to the offset map (Cleaner.buildOffsetMap).
func (p *Pass) readKeys() error {
	if p.rules.txns == nil {
		p.rules.txns = newTransactions(p.w.View)
		for parts := p.w.View.Parts(); p.part < p.w.Look.segments && parts[p.part].End <= p.w.Look.Dirty; {
			p.part++
		}
	}
	if p.part >= p.w.Look.segments {
		p.rules.end = p.w.Look.Limit
		return p.beginRewriting()
	}
	h, whole, err := p.next()
	if err != nil || h == nil {
		return err
	}
	full, err := p.takeKeys(h, whole)
	if err != nil {
		return err
	}
	if full {
		p.close()
		if p.rules.end <= p.w.Look.Dirty {
			return fmt.Errorf("%w: batch at offset %d", ErrNoProgress, h.BaseOffset)
		}
		return p.beginRewriting()
	}
	p.rules.end = max(p.rules.end, h.NextOffset())
	return nil
}

// takeKeys adds a batch's keys to the offset map. It reports true if they do not all fit.
func (p *Pass) takeKeys(h *batch.Header, whole []byte) (full bool, err error) {
	if h.Attributes.Control() {
		p.rules.txns.control(h, whole)
		return false, nil
	}
	if p.rules.txns.data(h) {
		return false, nil
	}
	records, err := p.open(h, whole)
	if err != nil || records == nil {
		return false, err
	}
	err = batch.Walk(h, records, func(r *batch.Record) error {
		offset := h.BaseOffset + int64(r.OffsetDelta)
		if r.Key != nil && offset >= p.w.Look.Dirty && !p.rules.latest.Put(r.Key, offset) {
			full = true
		}
		return nil
	})
	return full, err
}

// open decompresses a batch's records. It returns nil if they are too large; such a batch is kept
// unchanged.
func (p *Pass) open(h *batch.Header, whole []byte) ([]byte, error) {
	records, err := p.opener.Records(h, whole, p.w.Bounds.OpenBytesMax)
	switch {
	case errors.Is(err, batch.ErrTooLarge):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("batch at offset %d: %w", h.BaseOffset, err)
	case records == nil:
		return []byte{}, nil
	}
	return records, nil
}

// beginRewriting starts the second phase, which rewrites all segments below the end of the offset
// map.
func (p *Pass) beginRewriting() error {
	segments := 0
	for _, part := range p.w.View.Parts()[:p.w.Look.segments] {
		if part.Base < p.rules.end {
			segments++
		}
	}
	all, err := groups(p.w.View, segments, p.w.Settings)
	if err != nil {
		return err
	}
	p.groups, p.part = append(make([]group, 0, len(all)), all...), 0
	p.rules.txns = newTransactions(p.w.View)
	return nil
}

// rewrite processes the next batch of the current group, or seals the group's new segment.
func (p *Pass) rewrite() (*seglog.Rewrite, error) {
	if p.ready {
		return nil, fmt.Errorf("%w: the previous rewritten segment has not been swapped in", seglog.ErrInvalid)
	}
	g := p.groups[0]
	if p.out == nil {
		out, err := p.w.View.Rewrite(g.from, g.to, p.w.Settings.IndexInterval)
		if err != nil {
			return nil, err
		}
		p.out, p.part, p.dropped = out, g.from, nil
	}
	if p.part >= g.to {
		return p.seal()
	}
	h, whole, err := p.next()
	if err != nil || h == nil {
		return nil, err
	}
	return nil, p.take(h, whole)
}

// seal finishes the new segment that replaces a group of segments. The new segment must end at the
// same offset as the group, so the group's last batch is kept, without its records if necessary.
func (p *Pass) seal() (*seglog.Rewrite, error) {
	if p.dropped != nil {
		if err := p.write(batch.AppendEmpty(p.buf[:0], p.dropped)); err != nil {
			return nil, err
		}
	}
	p.dropped, p.groups = nil, p.groups[1:]
	if p.out.Size() == 0 {
		// The group's segments have no batches, so there is nothing to swap in.
		return nil, p.Abort()
	}
	if err := p.out.Seal(); err != nil {
		return nil, err
	}
	p.ready = true
	return p.out, nil
}

// take writes the retained records of a batch to the new segment.
func (p *Pass) take(h *batch.Header, whole []byte) error {
	f := p.rules.batch(h, whole)
	p.done.RecordsSeen += int64(h.Count)
	if row := p.rules.txns.row; row != nil && h.Attributes.Control() {
		if err := p.out.AppendAborted(*row); err != nil {
			return err
		}
	}
	if f.drop {
		return p.takeEmpty(h, f)
	}
	if h.Attributes.Control() {
		if f.marker && p.rules.needsHorizon(h) {
			return p.takeSome(h, whole[batch.HeaderSize:], []bool{true}, p.rules.horizon)
		}
		p.done.RecordsOut += int64(h.Count)
		return p.write(whole)
	}
	records, err := p.open(h, whole)
	if err != nil {
		return err
	}
	if records == nil {
		p.rules.unseen = true
		p.done.RecordsOut += int64(h.Count)
		return p.write(whole)
	}
	kept, tombstones := 0, false
	p.keep = p.keep[:0]
	err = batch.Walk(h, records, func(r *batch.Record) error {
		stays := p.rules.record(h, r)
		p.keep = append(p.keep, stays)
		if stays {
			kept++
			tombstones = tombstones || r.Value == nil
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("batch at offset %d: %w", h.BaseOffset, err)
	}
	if kept == 0 {
		return p.takeEmpty(h, f)
	}
	horizon := batch.NoHorizon
	// Set the delete horizon of a batch with tombstones, but only if the offset map covers the
	// batch. A tombstone beyond the map has not removed its key's older records yet, so it must not
	// start to expire. (Kafka's Cleaner does set a horizon in this case.)
	if tombstones && h.BaseOffset < p.rules.end && p.rules.needsHorizon(h) {
		horizon = p.rules.horizon
	}
	if kept == int(h.Count) && horizon == batch.NoHorizon {
		p.done.RecordsOut += int64(kept)
		return p.write(whole)
	}
	return p.takeSome(h, records, p.keep, horizon)
}

// takeEmpty handles a batch with no retained records. It writes an empty batch if the header is
// needed for the producer's state, and otherwise drops the batch.
func (p *Pass) takeEmpty(h *batch.Header, f fate) error {
	if f.empty {
		return p.write(batch.AppendEmpty(p.buf[:0], h))
	}
	header := *h
	p.dropped = &header
	return nil
}

func (p *Pass) takeSome(h *batch.Header, records []byte, keep []bool, horizon int64) error {
	b, err := p.rebuild.Rebuild(p.buf[:0], h, records, keep, horizon)
	if err != nil {
		return fmt.Errorf("batch at offset %d: %w", h.BaseOffset, err)
	}
	p.buf = b
	for _, stays := range keep {
		if stays {
			p.done.RecordsOut++
		}
	}
	return p.write(b)
}

func (p *Pass) write(b []byte) error {
	p.dropped = nil
	p.done.Written += int64(len(b))
	return p.out.Append(b)
}
