package logrepair

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/damage"
	"cairn/engine/storage/seglog"
)

// compactedDifferently reports whether other replicas cover offsets of the damaged region, but may
// hold different batches there because they were compacted differently.
func (h *hole) compactedDifferently() bool {
	same := h.bytes == h.Size && !h.startsDifferently && len(h.missing) == 0
	return h.restored == nil && len(h.sources) > 0 && !same
}

// errDonorBehind means that the donor, the replica from which a compacted log is being copied,
// cannot be used. Its log ends or diverges below the offset up to which the local log is compacted.
// A mix of the two logs could bring deleted keys back, because the local log may have dropped the
// tombstones for records that the donor still has.
var errDonorBehind = errors.New("the donor is behind the compacted part of the log")

// sourcesFrom returns the replicas from which a whole compacted log is copied, in order of
// preference: the donor (the replica chosen as the main source), the local log, and then the other
// replicas. A source is asked only if the sources before it have nothing at an offset. The local
// log may be used only at offsets where the donor's log is damaged, or where the local log is not
// compacted.
func (r *repair) sourcesFrom(donor Peer) []Peer {
	var damagedUntil int64 // end of the donor's damaged range at the offset last requested, if any
	read := donor.Read
	donor.Read = func(offset int64) (seglog.Intact, error) {
		got, err := read(offset)
		if errors.Is(err, ErrOutdated) {
			return got, errDonorBehind
		} else if err != nil {
			return got, fmt.Errorf("%w: node %d: %w", errChanged, donor.ID, err)
		}
		damagedUntil = got.Resume
		return got, nil
	}
	own := Peer{ID: self, LeaderEpoch: -1, Read: func(offset int64) (seglog.Intact, error) {
		got, err := r.readOwn(offset)
		if err == nil && damagedUntil <= offset && offset < got.Cleaned {
			return got, errDonorBehind
		}
		return got, err
	}}
	others := slices.DeleteFunc(slices.Clone(r.Peers), func(p Peer) bool { return p.ID == donor.ID })
	return append([]Peer{donor, own}, others...)
}

// resync replaces all segments of a compacted log with the batches of the donor, a replica that has
// the damaged offsets. Where the donor's log is itself damaged or has ended, the local batches are
// kept.
//
// Replacing only the damaged region could bring deleted or aborted records back, because each
// replica compacts independently. The donor may have dropped a tombstone or a marker whose records
// the local log still has, or kept a record whose tombstone the local log has dropped.
func (r *repair) resync(donor Peer) (Outcome, error) {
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
				// The batch lies in a damaged region, whose leader epoch may have to be estimated.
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
