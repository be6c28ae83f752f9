package series

import (
	"context"
	"fmt"

	"cairn/engine/internal/storage/archive"
)

// walk follows the links of many partitions from new to old. It holds one index at a time, and takes
// the newest first, so that it rarely reads one twice.
type walk struct {
	repository *Repository
	series     string
	// visit gets each partition's extents in descending order, cut to the offsets that are needed.
	visit func(Key, Ref, extent)

	pending map[Ref]map[Key]archive.Range
	indexes map[Ref]bool // all that were needed
	damage  Damage
}

func (r *Repository) newWalk(series string, visit func(Key, Ref, extent)) *walk {
	return &walk{repository: r, series: series, visit: visit, pending: map[Ref]map[Key]archive.Range{}, indexes: map[Ref]bool{}}
}

// need asks for a range of a partition. The ranges that several runs need of one link are merged.
func (w *walk) need(key Key, h head) {
	if h.Start >= h.End {
		return
	}
	if w.pending[h.Index] == nil {
		w.pending[h.Index] = map[Key]archive.Range{}
	}
	if other, ok := w.pending[h.Index][key]; ok {
		h.Start, h.End = min(h.Start, other.Start), max(h.End, other.End)
	}
	w.pending[h.Index][key] = h.Range
}

// descend reads the needed indexes that were written by the given run or later. It ends, because
// references by hash cannot form a cycle.
func (w *walk) descend(ctx context.Context, run int64) error {
	for len(w.pending) > 0 {
		var newest Ref
		for ref := range w.pending {
			newest = max(newest, ref)
		}
		if newest.run() < run {
			break
		}
		if err := w.damage.add(w.follow(ctx, newest)); err != nil {
			return err
		}
	}
	return nil
}

func (w *walk) follow(ctx context.Context, ref Ref) error {
	needed := w.pending[ref]
	delete(w.pending, ref)
	w.indexes[ref] = true
	x, err := w.repository.index(ctx, w.series, ref)
	if err != nil {
		return err
	}
	for key, r := range needed {
		l, ok := x.Links[key]
		if !ok {
			return named(ref.in(w.series, indexesFolder), fmt.Errorf("%w: it lacks partition %.60q", ErrAltered, key))
		}
		for i := len(l.Extents) - 1; i >= 0; i-- {
			e := l.Extents[i]
			if e.Start, e.End = max(e.Start, r.Start), min(e.End, r.End); e.Start < e.End {
				w.visit(key, x.Packs[e.Pack], e)
			}
		}
		w.need(key, head{archive.Range{Start: r.Start, End: min(r.End, l.From)}, l.Previous})
	}
	return nil
}

// usage lists the objects that some runs need. It is incomplete if there is damage.
type usage struct {
	packs, indexes map[Ref]bool
	damage         Damage
}

// usageOf takes the numbers of runs in descending order.
func (r *Repository) usageOf(ctx context.Context, series string, numbers []int64) (usage, error) {
	packs := map[Ref]bool{}
	w := r.newWalk(series, func(_ Key, pack Ref, _ extent) { packs[pack] = true })
	for _, number := range numbers {
		m, err := r.manifest(ctx, series, number)
		if err == nil {
			for _, pack := range m.Metadata {
				packs[pack] = true
			}
			for key, h := range m.Partitions {
				w.need(key, h)
			}
			err = w.descend(ctx, number)
		}
		if err := w.damage.add(err); err != nil {
			return usage{}, err
		}
	}
	err := w.descend(ctx, 0)
	return usage{packs, w.indexes, w.damage}, err
}
