package series

import (
	"context"
	"math"
	"slices"
	"strings"

	"cairn/engine/storage/backup/archive"
	"cairn/engine/storage/backup/objects"
)

// Sweep deletes the packs that failed attempts at the next run have left, and that the state does not need.
// Prune must spare them, so a run that keeps failing would fill the store, and could never complete.
// Only the series' writer may call it, between attempts. See WriterConfig for save.
func (s *State) Sweep(ctx context.Context, store objects.Store, save func(*State) error) error {
	r, needed := Repository{Store: store}, map[Ref]bool{}
	if numbers, err := r.numbers(ctx, s.Series); err != nil || numbers != nil && numbers[0] >= s.Next {
		return err // an outdated state does not know what the runs need
	}
	w := r.newWalk(s.Series, func(_ Key, pack Ref, _ extent) { needed[pack] = true })
	for key, p := range s.Positions {
		w.need(key, head{Range: archive.Range{Start: p.Start, End: math.MaxInt64}, Index: p.Index})
	}
	for _, pack := range s.Metadata {
		needed[pack] = true
	}
	if err := w.descend(ctx, s.Next); err != nil {
		return err
	} else if w.damage != nil {
		return w.damage.Err()
	}
	entries, err := store.List(ctx, s.Series+"/"+packsFolder)
	entries = slices.DeleteFunc(entries, func(e objects.Entry) bool {
		return Ref(strings.TrimSuffix(e.Name, ".tmp")).run() != s.Next || needed[Ref(e.Name)]
	})
	if err != nil || len(entries) == 0 {
		return err
	}
	// Saving after the listing proves that none of these packs is from a writer that has taken over.
	s.Sweeps++
	if err := save(s); err != nil {
		return err
	}
	for _, e := range entries {
		name := Ref(e.Name).in(s.Series, packsFolder)
		if err := store.Delete(ctx, name); err != nil {
			return named(name, err)
		}
	}
	return nil
}
