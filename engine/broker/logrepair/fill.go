package logrepair

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/seglog"
)

// missing is a range of offsets of which no replica has supplied a verified copy.
type missing struct {
	span
	unreachable []int32 // replicas that could not be asked
	outdated    []int32 // those of the unreachable replicas that returned ErrOutdated
	// obsolete is true if the missing offsets do not count as data loss: their records were already
	// deleted, or a later leader was elected without them.
	obsolete bool
}

// filling collects replacement batches for a range of offsets from several replicas, called
// sources.
type filling struct {
	span
	sources []Peer // asked in this order
	// ours(source, h) reports whether a batch from another replica may be copied into the local
	// log. The batch must not be copied if that replica's log has diverged, and so holds different
	// records at the batch's offsets. Comparing leader epochs is enough to tell: each epoch has a
	// single leader, so two logs that have the same epoch at an offset are identical up to that
	// offset.
	ours func(source int32, h *batch.Header) bool
	// epoch is the highest leader epoch that a batch in the range may have had.
	epoch int32
	start int64 // this replica's log start offset
	stop  <-chan struct{}

	onBatch   func(whole []byte) error
	onMissing func(missing) error

	// accounted lists the sources that supplied batches in the range, or showed that compaction had
	// removed a part of the range.
	accounted []int32

	misfits bool            // a source had batches that do not match this replica's log
	failed  map[int32]error // sources that are not asked again
	cleaned map[int32]int64 // compaction progress (Intact.Cleaned) that each source has reported
}

// errChanged means that a source was compacted while it was being read.
var errChanged = errors.New("another replica's log changed during the repair")

// run walks the range in offset order. It calls onBatch for each batch found, and onMissing for
// each gap.
func (f *filling) run() error {
	f.failed = map[int32]error{}
	if f.cleaned == nil {
		f.cleaned = map[int32]int64{}
	}
	for at := f.from; at < f.to; {
		if err := stopped(f.stop); err != nil {
			return err
		}
		next, err := f.step(at)
		if err != nil {
			return err
		}
		at = next
	}
	return nil
}

// step copies batches from the first source that has data at the given offset, or reports a gap if
// no source has any. It returns the offset at which to continue.
func (f *filling) step(at int64) (int64, error) {
	m := missing{span: span{at, f.to}}
	deleted := f.start
	for _, source := range f.sources {
		got, err := f.read(source, at)
		if errors.Is(err, errChanged) || errors.Is(err, errDonorBehind) || errors.Is(err, ErrStopped) {
			return 0, err
		}
		if err != nil {
			if !errors.Is(err, ErrNoCopy) {
				m.unreachable = append(m.unreachable, source.ID)
			}
			if errors.Is(err, ErrOutdated) {
				m.outdated = append(m.outdated, source.ID)
			}
			continue
		}
		// Sources are asked in order of preference. If an earlier source has batches again from
		// some offset on, m.to is that offset, and this source is used only up to there.
		next, foreign := min(f.compactedAway(source.ID, at, got), m.to), false
		if next <= at {
			if next, foreign, err = f.take(source.ID, at, m.to, got.Batches); err != nil {
				return 0, err
			}
		}
		if next > at {
			if !slices.Contains(f.accounted, source.ID) {
				f.accounted = append(f.accounted, source.ID)
			}
			return next, nil
		}
		deleted, f.misfits = max(deleted, got.Start), f.misfits || len(got.Batches) > 0
		if got.Resume > at {
			m.to = min(m.to, got.Resume)
		} else if source.LeaderEpoch > f.epoch && (foreign || len(got.Batches) == 0) {
			m.obsolete = true
		}
	}
	if at < deleted {
		m.to, m.obsolete = min(m.to, deleted), true
	}
	return m.to, f.onMissing(m)
}

// compactedAway returns the end of the offset gap that compaction has left in a source's log at the
// given offset. It returns the given offset itself if there is no gap, or if the source's log has
// diverged from the local log there. The result does not exceed the end of the offset's leader
// epoch, because the logs may have diverged in a later epoch.
func (f *filling) compactedAway(source int32, at int64, got seglog.Intact) int64 {
	first, err := batch.Parse(got.Batches)
	if err != nil || got.Epoch < 0 || !f.ours(source, &batch.Header{BaseOffset: at, LeaderEpoch: got.Epoch}) {
		return at
	}
	return min(first.BaseOffset, got.EpochEnd, f.to)
}

// read fetches batches from a source and verifies their checksums, because the network or the other
// node's memory may have corrupted them.
func (f *filling) read(source Peer, at int64) (seglog.Intact, error) {
	if err := f.failed[source.ID]; err != nil {
		return seglog.Intact{}, err
	}
	got, err := source.Read(at)
	if err == nil {
		err = verify(got.Batches)
	}
	if err != nil {
		f.failed[source.ID] = err
		return got, err
	}
	if before, ok := f.cleaned[source.ID]; ok && before != got.Cleaned {
		return got, errChanged
	}
	f.cleaned[source.ID] = got.Cleaned
	return got, nil
}

func verify(batches []byte) error {
	s := batch.Scan(batches)
	for s.Next() {
		if err := batch.VerifyCRC(s.Bytes()); err != nil {
			return err
		}
	}
	if s.Err() == nil && s.Tail() > 0 {
		return fmt.Errorf("%d bytes after the last batch: %w", s.Tail(), batch.ErrTruncated)
	}
	return s.Err()
}

// take calls onBatch for the source's batches that begin in the offset range [at, end) and lie
// within the range being filled. It returns:
//
//   - next, the offset up to which the source has covered the range. If the source's next batch
//     starts beyond the range, compaction has removed the remaining offsets, and they count as
//     covered.
//   - foreign, which is true if the source's log has diverged from this replica's log.
func (f *filling) take(source int32, at, end int64, batches []byte) (next int64, foreign bool, err error) {
	for s := batch.Scan(batches); at < end && s.Next(); {
		h := s.Header()
		switch {
		case !f.ours(source, h):
			return at, true, nil
		case h.BaseOffset >= end:
			return end, false, nil
		case h.BaseOffset < at || h.NextOffset() > f.to:
			return at, false, nil
		}
		if err := f.onBatch(s.Bytes()); err != nil {
			return at, false, err
		}
		at = h.NextOffset()
	}
	return at, false, nil
}

// filling returns a collector that fetches the batches of a damaged region from the other replicas.
func (r *repair) filling(h *hole) *filling {
	sameEpoch := func(b *batch.Header) bool {
		if want := r.salvage.EpochFor(b.LastOffset()); want >= 0 {
			return b.LeaderEpoch == want
		}
		if b.BaseOffset >= h.To {
			return b.LeaderEpoch == h.EpochMax
		}
		return b.LeaderEpoch == h.epoch
	}
	ours := func(source int32, b *batch.Header) bool {
		return sameEpoch(b) || !h.WrongEpoch && r.sharesNextBatch(h, source)
	}
	return &filling{span: span{h.From, h.To}, sources: r.Peers, ours: ours, epoch: h.epoch, start: r.salvage.StartOffset(), stop: r.Stop}
}

// self is the pseudo broker id under which the local log's intact batches serve as a source for the
// repair.
const self = math.MinInt32

// readBytesMax is how many bytes a repair reads from the local log at a time.
const readBytesMax = 256 << 10

func (r *repair) readOwn(offset int64) (seglog.Intact, error) {
	return r.Dir.Integrity.ReadIntact(r.Partition, r.TopicID, offset, readBytesMax)
}
