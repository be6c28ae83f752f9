package series

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"cairn/engine/kafka/batch"
)

const (
	// frameBytes is the size from which a snapshot ends a frame of records.
	frameBytes = 1 << 20
	// indexesShare is the part of a download's progress that reading the indexes stands for.
	indexesShare = 0.1
)

// piece locates some of a snapshot's records.
type piece struct {
	cache *cache
	pack  Ref
	extent
}

// fetchRecords downloads what some runs of one series contribute, from new to old. It adds the
// offsets behind damaged indexes to lost and uncertain.
func (s *Snapshot) fetchRecords(ctx context.Context, r *Repository, runs []contribution, lost, uncertain gaps, progress Progress) (err error) {
	newest, store := runs[0], s.cache
	if newest.Series != store.series {
		if store, err = r.newCache(ctx, newest.Series, store.identities); err != nil {
			return err
		}
		s.caches = append(s.caches, store)
	}
	r, stop, err := r.prefetchingIndexes(ctx, newest.Series)
	if err != nil {
		return err
	}
	defer stop()
	var packs []Ref
	var read int64
	w := r.newWalk(newest.Series, func(key Key, pack Ref, e extent) {
		key = newest.keyOf(key)
		packs, s.pieces[key] = append(packs, pack), append(s.pieces[key], piece{store, pack, e})
	})
	w.reached = func(ref Ref, x *index) {
		read += int64(len(x.encoded))
		progress(read, indexesShare*max(1-float64(ref.run())/float64(newest.Number), 0))
	}
	broken, err := w.throughContributions(ctx, runs)
	if err != nil {
		return err
	}
	for key, ranges := range broken {
		lost.addAll(gaps{newest.keyOf(key): ranges})
	}
	for key, ranges := range w.uncertain {
		uncertain.addAll(gaps{newest.keyOf(key): ranges})
	}
	s.Damage = append(s.Damage, w.damage...)
	return store.download(ctx, packs, &s.Damage, func(bytes int64, done float64) {
		progress(read+bytes, indexesShare+(1-indexesShare)*done)
	})
}

// throughContributions follows one run after the other, so that their ranges are not merged.
func (w *walk) throughContributions(ctx context.Context, runs []contribution) (lost gaps, _ error) {
	lost = gaps{}
	if len(runs) > 1 {
		w.decoded = map[Ref]*index{}
	}
	for _, c := range runs {
		maps.DeleteFunc(w.decoded, func(ref Ref, _ *index) bool { return ref.run() > c.Number })
		for key, h := range c.heads {
			w.need(key, h)
		}
		if err := w.descend(ctx, 0); err != nil {
			return nil, err
		}
		if err := w.bypass(ctx, lost); err != nil {
			return nil, err
		}
	}
	return lost, nil
}

// dropDamaged moves the pieces in damaged packs to lost.
func (s *Snapshot) dropDamaged(lost gaps) {
	for key, pieces := range s.pieces {
		s.pieces[key] = pieces[:0]
		for _, p := range pieces {
			if p.cache.intact[p.pack] {
				s.pieces[key], s.bytes = append(s.pieces[key], p), s.bytes+int64(p.Bytes)
			} else {
				lost.add(key, p.Range)
			}
		}
	}
}

// readPiece lends a piece's records to use, after the sieve if that is not nil.
func (s *Snapshot) readPiece(p piece, v *sieve, use func(batches []byte) error) error {
	s.buffer = slices.Grow(s.buffer[:0], p.Bytes)[:p.Bytes]
	err := p.read(s.buffer, func(batches []byte) (err error) {
		if v != nil {
			batches, err = v.filter(batches)
		}
		if len(batches) == 0 {
			return err
		}
		return use(batches)
	})
	return named(p.pack.in(p.cache.series, packsFolder), err)
}

// read lends use those batches of the extent that overlap its offsets. buf has the extent's size.
func (p piece) read(buf []byte, use func(batches []byte) error) error {
	pack, err := p.cache.open(p.pack)
	if err != nil {
		return err
	}
	if n, err := pack.ReadAt(buf, int64(p.Position)); n < len(buf) {
		return fmt.Errorf("%w: %.200q", ErrAltered, err.Error())
	}
	from, end := 0, 0 // of the batches to use
	scan := batch.Scan(buf)
	for scan.Next() {
		h := scan.Header()
		if h.BaseOffset >= p.End {
			continue
		}
		if end = scan.Position() + h.Size(); h.NextOffset() <= p.Start {
			from = end
		} else if end-from >= frameBytes {
			if err := use(buf[from:end]); err != nil {
				return err
			}
			from = end
		}
	}
	if scan.Err() != nil || scan.Tail() != 0 {
		return fmt.Errorf("%w: it has an incomplete batch", ErrAltered)
	}
	return use(buf[from:end])
}
