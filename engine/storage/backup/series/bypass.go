package series

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sort"

	"cairn/engine/storage/backup/archive"
	"cairn/engine/storage/backup/objects"
)

// brokenLink is a range of a partition whose next link is in a damaged index.
type brokenLink struct {
	key Key
	head
}

// bypass continues the broken chains at their newest intact links before the damage, and adds the
// offsets in between to lost. See also walk.uncertain. It ends, because each round lowers the end
// of each chain's range.
func (w *walk) bypass(ctx context.Context, lost gaps) error {
	if len(w.broken) == 0 {
		return nil
	}
	listed, err := w.repository.list(ctx, w.series, indexesFolder)
	if err != nil {
		return err
	}
	for indexes := newestFirst(listed); len(w.broken) > 0; {
		found, err := w.findPredecessors(ctx, indexes)
		if err != nil {
			return err
		}
		for i, b := range w.broken {
			resume := b.Start
			if found[i].index != "" {
				resume = min(max(found[i].final(), b.Start), b.End)
			}
			lost.add(b.key, archive.Range{Start: resume, End: b.End})
			if b.Copy == 0 { // the lost link may have replaced any part of its predecessors
				w.uncertain.add(b.key, archive.Range{Start: b.Start, End: resume})
			}
			b.End, b.Index = resume, found[i].index
			w.need(b.key, b.head)
		}
		w.broken = nil
		if err := w.descend(ctx, 0); err != nil {
			return err
		}
	}
	return nil
}

type predecessor struct {
	index Ref
	link
}

// findPredecessors returns a link, or the zero value, for each broken link. It takes it from the newest
// run that has one. Names do not tell the order of one run's indexes, so it compares their offsets.
func (w *walk) findPredecessors(ctx context.Context, indexes []Ref) ([]predecessor, error) {
	found := make([]predecessor, len(w.broken))
	newest, oldest := make([]int64, len(found)), make([]int64, len(found)) // the runs to search
	for i, b := range w.broken {
		newest[i], oldest[i] = b.Index.run(), b.Copy
	}
	from := slices.Max(newest)
	for _, ref := range indexes[sort.Search(len(indexes), func(i int) bool { return indexes[i].run() <= from }):] {
		run := ref.run()
		if run < slices.Min(oldest) {
			break
		}
		var open []int
		for i := range found {
			if run <= newest[i] && run >= oldest[i] && ref != w.broken[i].Index {
				open = append(open, i)
			}
		}
		if open == nil {
			continue
		}
		x, err := w.repository.index(ctx, w.series, ref)
		if err != nil {
			if err := w.damage.add(err); err != nil {
				return nil, err
			}
			continue
		}
		open = slices.DeleteFunc(open, func(i int) bool { return !w.broken[i].follows(x, found[i]) })
		if len(open) == 0 {
			continue
		}
		if ok, err := w.repository.authentic(ctx, w.series, ref, x); err != nil {
			return nil, err
		} else if ok {
			for _, i := range open {
				found[i], oldest[i] = predecessor{ref, x.Links[w.broken[i].key]}, run
			}
		}
	}
	return found, nil
}

// follows reports whether an index has a better predecessor than the best so far. A link of another
// copy does not count, because the log may have been truncated or compacted since.
func (b brokenLink) follows(x *index, best predecessor) bool {
	l, ok := x.Links[b.key]
	return ok && l.From < b.End && (b.Copy == 0 || l.Copy == b.Copy) && (best.index == "" || l.final() > best.final())
}

// authentic reports whether an index that was found by listing may be trusted like one that a signed
// manifest leads to. It needs a signature of its own, or its run's manifest must refer to it.
func (r *Repository) authentic(ctx context.Context, series string, ref Ref, x *index) (bool, error) {
	if signedByAny(r.SigningKeys, func(key string) bool { return isSigned(x.encoded, key) }) {
		return true, nil
	}
	m, err := r.manifest(ctx, series, ref.run())
	if isDamage(err) || errors.Is(err, ErrOtherKey) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	for _, h := range m.Partitions {
		if h.Index == ref {
			return true, nil
		}
	}
	return false, nil
}

// lastWithoutManifest returns the last run that has packs, follows the given run, and precedes the
// next one of the numbers. It returns 0 if there is none.
func lastWithoutManifest(run int64, numbers []int64, packs map[Ref]objects.Entry) (last int64) {
	next := int64(math.MaxInt64)
	for _, n := range numbers {
		if n > run {
			next = min(next, n)
		}
	}
	for ref := range packs {
		if n := ref.run(); n > run && n < next {
			last = max(last, n)
		}
	}
	return last
}

func describeUnfinished(series string, run int64) string {
	return fmt.Sprintf("%s is missing, so run %d cannot be restored: it is in progress, was interrupted, or has lost its manifest", manifestName(series, run), run)
}

// recordsAfter returns the offsets that the runs up to last have added to a run.
func (r *Repository) recordsAfter(ctx context.Context, m *manifest, last int64) (gaps, error) {
	listed, err := r.list(ctx, m.Series, indexesFolder)
	if err != nil {
		return nil, err
	}
	added := gaps{}
	for _, ref := range newestFirst(listed) {
		if ref.run() <= m.Number || ref.run() > last {
			continue
		}
		x, err := r.index(ctx, m.Series, ref)
		if isDamage(err) {
			continue // the run is reported anyway
		} else if err != nil {
			return nil, err
		}
		for key, l := range x.Links {
			for _, e := range l.Extents {
				added.add(key, archive.Range{Start: max(e.Start, m.Partitions[key].End), End: e.End})
			}
		}
	}
	return added, nil
}
