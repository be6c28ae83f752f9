package logrepair

import (
	"cmp"
	"errors"
	"io"
	"math"
	"math/bits"
	"slices"
	"strings"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/damage"
	"cairn/engine/storage/seglog"
)

// splicing rewrites a segment from its intact batches and the replacements for its damaged regions.
type splicing struct {
	*repair
	out    io.Writer
	index  int   // index of the segment that is being written
	next   int64 // offset after the last batch written
	open   *openTxns
	losses []lostHole
	// firstMarker is the offset of the first abort marker that the repair has generated. Producer
	// snapshots after this offset may still show the aborted transaction as open.
	firstMarker int64
}

type lostHole struct {
	segment int
	hole    seglog.Piece
	loss    seglog.Loss
}

func (r *repair) splicing() *splicing {
	return &splicing{repair: r, open: newOpenTxns(), firstMarker: math.MaxInt64}
}

// splice rewrites segment i and replaces its damaged regions, which must be listed in file order.
func (r *repair) splice(i int, holes []*hole) (Outcome, error) {
	s := r.splicing()
	if slices.ContainsFunc(holes, func(h *hole) bool { return len(h.missing) > 0 && !h.noMarker }) {
		var err error
		if s.open, err = r.openBefore(i); err != nil {
			return Outcome{}, err
		}
	}
	size, left := r.salvage.Segments()[i].Size, holes
	err := r.salvage.Rewrite(i, func(w io.Writer) error {
		s.out, s.index = w, i
		return r.salvage.Survey(i, func(p seglog.Piece, file io.ReaderAt) error {
			switch {
			case p.Torn:
				_, err := io.Copy(w, io.NewSectionReader(file, p.Position, size-p.Position))
				return err
			case p.Damage == nil:
				return s.keep(p, file)
			case len(left) == 0 || left[0].Position != p.Position || left[0].Size != p.Size:
				return &seglog.CorruptionError{File: r.salvage.File(i), Position: p.Position, Err: p.Damage} // damage that appeared after the scan
			}
			h := left[0]
			left = left[1:]
			return s.fill(h)
		})
	})
	return s.commit(holes, err)
}

// commit saves the data losses and replaces the old segments with the rewritten ones. err is the
// result of writing them; if it is not nil, nothing is committed.
func (s *splicing) commit(holes []*hole, err error) (Outcome, error) {
	if errors.Is(err, errUndecided) {
		return Outcome{State: damage.Unrepairable, Detail: err.Error()}, nil
	}
	for _, l := range s.losses {
		if err == nil {
			err = s.salvage.Quarantine(l.segment, l.hole, l.loss)
		}
	}
	if err == nil && s.firstMarker < math.MaxInt64 {
		err = s.salvage.DropSnapshots(s.firstMarker)
	}
	if err == nil {
		err = s.salvage.Commit(!s.abortsChanged)
	}
	return s.outcome(holes), err
}

func (s *splicing) keep(p seglog.Piece, file io.ReaderAt) error {
	if _, _, err := s.open.observePiece(p, file); err != nil {
		return err
	}
	s.next = p.To
	if _, err := io.Copy(s.out, io.NewSectionReader(file, p.Position, p.Size)); err != nil {
		return err
	}
	return stopped(s.Stop)
}

// write appends one whole batch. It gives the batch the leader epoch of the local checkpoint, from
// which another replica's copy can differ after an undetected flip.
func (s *splicing) write(whole []byte) error {
	h, err := batch.Parse(whole)
	if err != nil {
		return err
	}
	if epoch := s.salvage.EpochFor(h.LastOffset()); epoch >= 0 {
		batch.Stamp(whole, h.BaseOffset, epoch)
	}
	s.open.observe(&h, whole)
	s.next = h.NextOffset()
	_, err = s.out.Write(whole)
	return err
}

// fill writes the replacement batches for a damaged region. It fetches them from the other replicas
// again, so that they need not fit in memory.
func (s *splicing) fill(h *hole) error {
	if h.restored != nil {
		return s.write(h.restored)
	}
	f, written := s.filling(h), int64(0)
	f.onBatch = func(whole []byte) error {
		written += int64(len(whole))
		return s.write(whole)
	}
	f.onMissing = func(m missing) error {
		if !slices.ContainsFunc(h.missing, func(was missing) bool { return was.span == m.span && was.obsolete == m.obsolete }) {
			return errChanged
		}
		return s.giveUp(h, m)
	}
	if err := f.run(); err != nil {
		return err
	}
	// The batches were fetched twice: to plan the repair, and now to write them. In a compacted
	// log, a different total size means that another replica responded this time, or that the same
	// replica was compacted in between. The new batches may then lack a tombstone for a record that
	// is still in the local log, so fail this attempt; see resync.
	if s.Config.Compact && written != h.bytes {
		return errChanged
	}
	if s.next >= h.To || h.From == h.To {
		return nil
	}
	return s.write(appendEmpty(h.To, s.epochAt(h, h.To-1)))
}

// appendEmpty returns an empty batch at offset end-1. A segment must end where the next one begins,
// even if its last records were compacted away on the replica that it is copied from.
func appendEmpty(end int64, epoch int32) []byte {
	return batch.AppendEmpty(nil, &batch.Header{
		BaseOffset: end - 1, LeaderEpoch: epoch, MaxTimestamp: batch.NoTimestamp,
		ProducerID: batch.NoProducerID, ProducerEpoch: batch.NoProducerEpoch, BaseSequence: batch.NoSequence,
	})
}

func (s *splicing) epochAt(h *hole, offset int64) int32 {
	if epoch := s.salvage.EpochFor(offset); epoch >= 0 {
		return epoch
	}
	return h.epoch
}

// giveUp writes placeholders for lost offsets: an abort marker for each transaction that may have
// ended there, and a filler batch for the remaining offsets. Without the markers, a later commit by
// the same producer would expose aborted records.
func (s *splicing) giveUp(h *hole, m missing) error {
	loss := seglog.Loss{From: m.from, To: m.to}
	at := m.from
	if !h.noMarker {
		s.abortsChanged = true
		doubtful, err := s.doubtful(h, m)
		if err != nil {
			return err
		}
		for _, t := range doubtful {
			opts := batch.NewOptions()
			opts.ProducerID, opts.ProducerEpoch = t.producer, t.epoch
			marker, err := batch.BuildMarker(nil, opts, batch.NoTimestamp, batch.Marker{Type: batch.Abort})
			if err != nil {
				return err
			}
			batch.Stamp(marker, at, s.epochAt(h, at))
			if err := s.write(marker); err != nil {
				return err
			}
			at++
			s.firstMarker = min(s.firstMarker, m.from)
			loss.Aborted = append(loss.Aborted, seglog.LostTxn{ProducerID: t.producer, FirstOffset: t.first})
		}
	}
	if !m.obsolete {
		s.losses = append(s.losses, lostHole{s.index, h.Piece, loss})
	}
	if at == m.to {
		return nil
	}
	return s.write(seglog.AppendFiller(nil, max(at, m.to-math.MaxInt32), m.to, s.epochAt(h, m.to-1)))
}

// errUndecided means that the repair cannot tell which open transactions were ended by markers in
// the lost range. It cannot abort them all either, because the range has fewer offsets than there
// are open transactions.
var errUndecided = errors.New("a transaction marker is lost, and the transaction index does not show which transaction it ended")

// doubtful returns the open transactions that get an abort marker in a lost offset range, because
// their real marker may have been lost there. Each marker takes one offset, so the range may be too
// short for all open transactions. They are chosen in this order:
//
//  1. the transactions that the transaction index shows as aborted in this range;
//  2. the others, by how closely their producer id matches the id in the damaged header.
func (s *splicing) doubtful(h *hole, m missing) ([]openTxn, error) {
	rows, indexed := s.salvage.Aborted(m.from, m.to)
	distance := map[int64]int{}
	all := slices.DeleteFunc(s.open.list(), func(t openTxn) bool {
		distance[t.producer] = bits.OnesCount64(uint64(t.producer ^ h.producer))
		i := slices.IndexFunc(rows, func(row seglog.AbortedTxn) bool { return row.ProducerID == t.producer && row.FirstOffset <= t.first })
		if i >= 0 {
			distance[t.producer] = -1
		}
		// Leave out a transaction whose abort marker is known to lie after the lost range.
		return i >= 0 && rows[i].LastOffset >= m.to
	})
	if int64(len(all)) > m.to-m.from && !indexed && !s.AcceptLoss {
		return nil, errUndecided
	}
	slices.SortStableFunc(all, func(a, b openTxn) int { return cmp.Compare(distance[a.producer], distance[b.producer]) })
	return all[:min(int64(len(all)), m.to-m.from)], nil
}

func (s *splicing) outcome(holes []*hole) Outcome {
	out := Outcome{State: damage.Repaired}
	var details []string
	for _, l := range s.losses {
		out.State, out.LostOffsets = damage.Lost, out.LostOffsets+l.loss.To-l.loss.From
		details = append(details, describeLoss(l.loss))
	}
	var sources []int32
	for _, h := range holes {
		if h.restored == nil {
			sources = append(sources, h.sources...)
		}
	}
	slices.Sort(sources)
	switch {
	case len(details) > 0:
		out.Detail = strings.Join(details[:min(len(details), listedMax)], "; ")
	case len(sources) > 0:
		out.Detail = "copied from " + nodes(slices.Compact(sources))
	case slices.ContainsFunc(holes, func(h *hole) bool { return len(h.missing) > 0 }):
		out.Detail = "the damaged records were dropped, because the other replicas have deleted or replaced these records"
	default:
		out.Detail = "restored from the replica's own data"
	}
	return out
}
