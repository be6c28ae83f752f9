package logrepair

import (
	"fmt"
	"io"
	"math"
	"slices"

	"cairn/engine/broker/batch"
	"cairn/engine/broker/seglog"
	"cairn/engine/internal/damage"
)

// compactedDifferently reports whether other replicas cover offsets of the damaged region, but may
// hold different batches there because they were compacted differently.
func (h *hole) compactedDifferently() bool {
	return h.restored == nil && h.bytes != h.Size && len(h.sources) > 0
}

// donor returns the replica to copy the log from: the first one that covered the damaged region h.
// The returned Peer's Read fails with errChanged wherever falling back to local batches is unsafe:
//
//   - while the donor is unreachable;
//   - beyond the donor's log end, if the local log is compacted there and may lack a tombstone for
//     one of the donor's records.
func (r *repair) donor(h *hole) (Peer, error) {
	own, err := r.readOwn(h.From)
	donor := r.Peers[slices.IndexFunc(r.Peers, func(p Peer) bool { return p.ID == h.sources[0] })]
	read := donor.Read
	donor.Read = func(offset int64) (seglog.Intact, error) {
		got, err := read(offset)
		switch {
		case err != nil:
			return got, fmt.Errorf("%w: node %d: %w", errChanged, donor.ID, err)
		case len(got.Batches) == 0 && got.Resume == 0 && offset < own.Cleaned:
			return got, fmt.Errorf("%w: node %d has not reached offset %d yet", errChanged, donor.ID, offset)
		}
		return got, nil
	}
	return donor, err
}

// resync replaces all segments with the batches of a donor: the replica that covered the damaged
// region h. Where the donor is damaged or behind, the local batches are kept.
//
// Each replica compacts independently. The donor may have dropped a tombstone or a marker whose
// records are still here, or may have kept a record whose tombstone is gone here. Replacing only
// the damaged region would bring deleted or aborted records back.
func (r *repair) resync(h *hole) (Outcome, error) {
	donor, err := r.donor(h)
	if err != nil {
		return Outcome{}, err
	}
	s := r.splicing()
	f := &filling{sources: r.sourcesFrom(donor), epoch: math.MaxInt32, start: r.salvage.StartOffset(), stop: r.Stop}
	for i, part := range r.salvage.Segments() {
		l, err := r.survey(i)
		if err != nil {
			return Outcome{}, err
		}
		if out, blocked := r.blocked(l.holes); blocked {
			return out, nil
		}
		if f.span = (span{part.Base, l.end}); f.to > f.from {
			err = r.salvage.Rewrite(i, func(w io.Writer) error {
				s.out, s.index = w, i
				return s.copySegment(f, l)
			})
		}
		if err != nil {
			return s.commit(nil, err)
		}
		if l.torn {
			break
		}
	}
	r.abortsChanged = true
	out, err := s.commit(nil, r.salvage.ResetCleaned())
	if out.State == damage.Repaired {
		out.Detail = fmt.Sprintf("the compacted log was copied from node %d", donor.ID)
	}
	return out, err
}

// copySegment writes a segment's replacement from the batches that f collects.
func (s *splicing) copySegment(f *filling, l layout) error {
	s.next = f.from
	f.ours = func(source int32, b *batch.Header) bool {
		if source == self || b.LastOffset() < s.salvage.StartOffset() {
			return true
		}
		for _, h := range l.holes {
			if h.From <= b.BaseOffset && b.BaseOffset < h.To {
				// compares with an estimated epoch if the log has recorded none
				return s.filling(h).ours(source, b)
			}
		}
		if epoch := s.salvage.EpochFor(b.LastOffset()); epoch >= 0 {
			return b.LeaderEpoch == epoch
		}
		return b.LeaderEpoch == l.epochAt(b.LastOffset())
	}
	f.onBatch = s.write
	f.onMissing = func(m missing) error { return s.copyMissing(m, l) }
	if err := f.run(); err != nil || s.next == f.to {
		return err
	}
	epoch := l.epochAt(f.to - 1)
	if epoch < 0 { // the segment ends with a damaged region
		epoch = s.epochAt(l.holes[len(l.holes)-1], f.to-1)
	}
	return s.write(appendEmpty(f.to, epoch))
}

// copyMissing handles offsets of which no replica has a verified batch.
func (s *splicing) copyMissing(m missing, l layout) error {
	if m.obsolete {
		return nil
	}
	if slices.ContainsFunc(l.fillers, m.within) {
		return s.write(seglog.AppendFiller(nil, m.from, m.to, max(s.salvage.EpochFor(m.to-1), 0)))
	}
	for _, h := range l.holes {
		if !m.within(span{h.From, h.To}) {
			continue
		}
		if h.restored != nil {
			return s.writeRestored(h, m.span)
		}
		if !slices.ContainsFunc(h.missing, func(was missing) bool { return m.within(was.span) }) {
			return errChanged
		}
		return s.giveUp(h, m)
	}
	if len(m.unreachable) > 0 {
		return errChanged
	}
	return fmt.Errorf("%w: the replicas' batches at %s do not match", ErrNotRepairable, describe([]span{m.span}))
}

// writeRestored writes the batch that was reconstructed from the damaged region h, if the batch
// lies within the given offset range. The region's other offsets were removed by compaction.
func (s *splicing) writeRestored(h *hole, in span) error {
	head, err := batch.Parse(h.restored)
	if err != nil || !(span{head.BaseOffset, head.NextOffset()}).within(in) {
		return err
	}
	return s.write(h.restored)
}

func (s span) within(outer span) bool { return outer.from <= s.from && s.to <= outer.to }
