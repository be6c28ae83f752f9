package seglog

import (
	"fmt"

	"cairn/engine/kafka/batch"
	"cairn/platform/vfs"
)

// FlushedEnd returns the offset below which the log is durable now, which may be higher than when
// the view was taken.
func (v View) FlushedEnd() int64 { return v.log.FlushedEnd() }

// Dir is the log directory that the log is in.
func (v View) Dir() *Dir { return v.log.dir }

// Files returns what is needed to keep derived files in the partition's directory, whose path is the
// last result. The log ignores files with names that it does not know, and deletes them with the
// partition.
func (v View) Files() (vfs.FS, *vfs.Cache, string) { return v.log.dir.fs, v.log.dir.files, v.log.path }

// Cleaned returns the current value of Log.Cleaned.
func (v View) Cleaned() int64 { return v.log.Cleaned() }

// Cut reports whether the log was truncated or reset after the view was taken. If so, conclusions
// drawn from the view's records may no longer hold. Deletion at the start of the log does not
// count.
func (v View) Cut() bool { return v.log.View().cuts != v.cuts }

// Part describes a sealed segment of a view. Compaction uses it to select segments.
type Part struct {
	Base, End int64 // base offset of this segment and of the next
	Size      int64 // size of the .log file
}

// Parts returns the sealed segments, oldest first. The active segment is not included.
func (v View) Parts() []Part {
	out := make([]Part, 0, len(v.segs))
	for i, s := range v.segs[:len(v.segs)-1] {
		out = append(out, Part{s.base, v.segs[i+1].base, s.size})
	}
	return out
}

// PartNewest returns the highest timestamp in sealed segment i, in Unix milliseconds, or
// batch.NoTimestamp.
func (v View) PartNewest(i int) (int64, error) {
	newest, err := v.newestOf(v.segs[i])
	if err != nil {
		return 0, fmt.Errorf("find the max timestamp of a segment of %v: %w", v.log.tp, v.readError(v.segs[i], 0, err))
	}
	return newest.timestamp, nil
}

// PartOldest returns the max timestamp of the first batch in sealed segment i, or
// batch.NoTimestamp. It indicates the age of the segment's oldest data. It reads from disk.
func (v View) PartOldest(i int) (int64, error) {
	b, err := v.Batches(i)
	if err != nil {
		return 0, err
	}
	defer b.Close()
	h, _, err := b.Next()
	if err != nil || h == nil {
		return batch.NoTimestamp, err
	}
	return h.MaxTimestamp, nil
}

// PartIndexes returns the sizes in bytes of the offset index and the time index of sealed segment
// i.
func (v View) PartIndexes(i int) (offsets, times int64, err error) {
	for _, x := range [...]struct {
		suffix string
		size   *int64
	}{{suffixIndex, &offsets}, {suffixTime, &times}} {
		h, err := v.segs[i].files.open(x.suffix)
		if isGone(err) && !v.segs[i].files.gone.Load() {
			continue // a missing index is rebuilt at the next start
		}
		if err == nil {
			*x.size, err = h.File().Size()
			h.Release()
		}
		if err != nil {
			return 0, 0, v.readError(v.segs[i], 0, err)
		}
	}
	return offsets, times, nil
}

// Batches iterates over the batches of one segment. It keeps the file open until Close.
type Batches struct {
	v     View
	s     *segment
	h     *vfs.Handle
	r     batchReader
	q     sequence
	whole []byte
}

// Batches returns an iterator over sealed segment i. It returns ErrOutOfRange if the segment was
// removed or replaced after the view was taken.
func (v View) Batches(i int) (*Batches, error) {
	s := v.segs[i]
	h, err := s.files.open(suffixLog)
	if err != nil {
		return nil, fmt.Errorf("read segment %d of %v: %w", s.base, v.log.tp, v.readError(s, 0, err))
	}
	return &Batches{v: v, s: s, h: h, q: v.sequence(s), r: newBatchReader(h.File(), 0, s.size, make([]byte, scanSize))}, nil
}

// Next returns the next whole batch, verified, or nil at the end. Header and bytes are valid
// until the next call.
func (b *Batches) Next() (*batch.Header, []byte, error) {
	ok, err := b.r.next()
	if err != nil {
		return nil, nil, b.explain(err)
	}
	if !ok {
		if err := b.v.checkEnd(b.s, &b.q); err != nil {
			return nil, nil, b.explain(err)
		}
		return nil, nil, b.v.checkSums(b.s, &b.q)
	}
	var whole []byte
	if b.r.size <= int64(len(b.r.buf)) {
		whole, err = b.r.bytes(int(b.r.size))
	} else {
		b.whole, err = b.r.whole(b.whole)
		whole = b.whole
	}
	if err == nil {
		if invalid := batch.VerifyCRC(whole); invalid != nil {
			err = fmt.Errorf("%w: %w", errDamaged, invalid)
		} else {
			err = b.q.check(&b.r)
		}
	}
	if err != nil {
		return nil, nil, b.explain(err)
	}
	return &b.r.h, whole, nil
}

func (b *Batches) explain(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("read segment %d of %v: %w", b.s.base, b.v.log.tp, b.v.readError(b.s, b.r.pos, err))
}

// Close releases the file.
func (b *Batches) Close() { b.h.Release() }
