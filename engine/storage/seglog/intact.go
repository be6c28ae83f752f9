package seglog

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"cairn/engine/kafka/batch"
	"cairn/platform/vfs"
)

// Intact is a log's response to another replica's request for verified batches at an offset.
type Intact struct {
	// Batches holds consecutive verified batches, starting with the first batch whose last offset
	// is at or beyond the requested offset.
	Batches []byte `json:"Batches"`
	// Resume is the next offset worth requesting. It is set if no batches are returned because this
	// log is also corrupt at the requested offset, or starts after that offset.
	Resume int64 `json:"Resume"`
	// Epoch is the leader epoch of the requested offset, or -1, and EpochEnd is that epoch's end
	// offset. The requesting replica uses them if compaction has removed the requested records
	// here: with no batch to compare, they show whether the two logs had diverged at that offset.
	Epoch    int32 `json:"Epoch"`
	EpochEnd int64 `json:"EpochEnd"`
	// Start is the log start offset. Cleaned is the offset below which the log is compacted.
	Start   int64 `json:"Start"`
	Cleaned int64 `json:"Cleaned"`
}

// ReadIntact reads verified batches of a partition, for the repair of another replica. It starts at
// the batch that contains offset. It returns at least that batch, and further batches as long as
// they fit in bytesMax. The log may be open, or closed because another part of it is corrupt.
//
// ReadIntact blocks on disk I/O. ErrNotExist and ErrFailed are permanent; after any other error a
// retry may succeed.
func (g *Integrity) ReadIntact(tp TopicPartition, id ID, offset int64, bytesMax int) (Intact, error) {
	v, err := g.inspect(tp, id)
	if err != nil {
		return Intact{}, fmt.Errorf("read verified batches of %v: %w", tp, err)
	}
	out := Intact{Start: v.start, Cleaned: v.Cleaned(), Epoch: v.EpochFor(offset)}
	_, out.EpochEnd = v.epochs.end(out.Epoch, v.start, v.settled)
	if offset < v.FirstOffset() {
		out.Resume = v.FirstOffset()
		return out, nil
	}
	for i := segmentFor(v.segs, offset); i < len(v.segs) && len(out.Batches) == 0 && out.Resume == 0; i++ {
		if err := v.intactIn(v.segs[i], offset, bytesMax, &out); err != nil {
			return Intact{}, fmt.Errorf("read verified batches of %v at offset %d: %w", tp, offset, err)
		}
	}
	return out, nil
}

func (v View) intactIn(s *segment, offset int64, bytesMax int, out *Intact) error {
	h, err := s.files.open(suffixLog)
	if err != nil {
		return err
	}
	defer h.Release()
	position, err := v.checkedFloor(s, h.File(), offset, make([]byte, chunkSize))
	if err != nil {
		return err
	}
	survey := v.survey(s, h.File(), position)
	survey.each(func(p Piece) bool {
		if p.Damage != nil && !p.Torn {
			if err = v.readError(s, p.Position, p.Damage); !errors.Is(err, ErrCorrupt) {
				return false
			}
			err = nil
		}
		have := len(out.Batches)
		switch {
		case p.Torn:
			return false
		case p.To <= offset:
			return true
		case p.Damage != nil || IsFiller(&p.Header):
			if have == 0 {
				out.Resume = p.To
			}
			return false
		case have > 0 && int64(have)+p.Size > int64(bytesMax):
			return false
		}
		out.Batches = slices.Grow(out.Batches, int(p.Size))[:have+int(p.Size)]
		err = readFull(survey.file, out.Batches[have:], p.Position)
		return err == nil
	})
	return err
}

// inspect returns the view of an open log, or builds a view from the files of a closed log.
func (g *Integrity) inspect(tp TopicPartition, id ID) (View, error) {
	d := g.dir
	if err := d.Failed(); err != nil {
		return View{}, err
	}
	d.mu.Lock()
	l := d.logs[tp]
	d.mu.Unlock()
	if l != nil && l.TopicID() == id {
		v := l.View()
		v.settled = v.end
		return v, nil
	}
	if found, err := d.TopicID(tp); errors.Is(err, vfs.ErrNotExist) || err == nil && found != id && !g.flippedTopicID(tp, id) {
		return View{}, ErrNotExist
	}
	return g.closedView(tp, Config{Compact: true})
}

// closedView builds a view of a closed log from the names and sizes of its files. The end offset of
// its last segment is unknown.
func (g *Integrity) closedView(tp TopicPartition, cfg Config) (View, error) {
	d := g.dir
	l := d.newLog(tp, ID{}, cfg)
	found, err := listPartition(d.fs, l.path)
	switch {
	case errors.Is(err, vfs.ErrNotExist) || err == nil && len(found.logs) == 0:
		return View{}, ErrNotExist
	case err != nil:
		return View{}, d.check("list "+l.path, err)
	case len(found.swapped) > 0:
		return View{}, fmt.Errorf("segments are being replaced: %w", ErrOutOfRange)
	}
	v := &l.view
	v.epochsBelow = cfg.EpochsBelow
	l.deleted = true // suppresses corruption reports: the closed log is already known to be corrupt
	v.start, v.settled = d.pointsOf(tp)
	l.cleaned.Store(d.cleanedOf(tp))
	l.recovery.AbortedUnchecked = found.staleAborts
	l.gapless.load(l, found)
	if !d.Integrity.startsDoubtful {
		l.adjoining.load(found)
	}
	v.gapsBelow = l.gapless.gapsBelow(l, v.settled)
	bases := slices.Sorted(maps.Keys(found.logs))
	for len(bases) > 1 && bases[1] <= v.start {
		bases = bases[1:]
	}
	for i, base := range bases {
		s := &segment{base: base, end: math.MaxInt64, size: found.logs[base], files: newSegmentFiles(d, l.path, base)}
		s.files.findOffsets(found, base)
		if i+1 < len(bases) {
			s.end = bases[i+1]
		}
		v.segs = append(v.segs, s)
	}
	last := v.segs[len(v.segs)-1]
	if v.settled <= v.start {
		// All records below the recovery point were deleted. Lower the point, so that the deleted
		// records do not count as missing.
		v.settled = min(v.settled, last.base)
	}
	if v.durable = d.durableOf(tp); v.durable <= v.start {
		v.durable = v.settled
	}
	v.end, v.tail = math.MaxInt64, tail{base: last.base, next: math.MaxInt64, size: last.size}
	if info, err := d.fs.Stat(last.files.name(suffixIndex)); err == nil {
		v.tail.indexOnDisk = info.Size / indexEntrySize
	}
	v.epochs, _ = g.readCheckedEpochs(tp) // without epochs, batches are checked against their neighbours
	return *v, nil
}

// AppendFiller appends to dst an empty batch that covers the lost offsets [from, to). Clients skip
// it as they skip a batch that compaction has emptied.
func AppendFiller(dst []byte, from, to int64, epoch int32) []byte {
	return batch.AppendEmpty(dst, &batch.Header{
		BaseOffset: from, LeaderEpoch: epoch, LastOffsetDelta: int32(to - from - 1), MaxTimestamp: batch.NoTimestamp,
		ProducerID: batch.NoProducerID, ProducerEpoch: fillerProducerEpoch, BaseSequence: batch.NoSequence,
	})
}

// fillerProducerEpoch is the producer epoch of a filler, an empty batch that stands in for records
// lost to corruption. It distinguishes a filler from a batch that compaction has emptied, which has
// producer epoch -1 if it has no producer id.
const fillerProducerEpoch = -2

// IsFiller reports whether a batch is a filler: an empty batch that AppendFiller created in place
// of lost records. A repair of another replica must not take a filler for a copy of those records.
func IsFiller(h *batch.Header) bool {
	return h.Count == 0 && !h.HasProducerID() && h.ProducerEpoch == fillerProducerEpoch
}
