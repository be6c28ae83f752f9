package series

import (
	"context"
	"path"
	"slices"

	"cairn/engine/internal/storage/objects"
)

// Ended is a series that its writer has left before run Next.
type Ended struct {
	Series string `json:"series"`
	Next   int64  `json:"next"`
}

// PruneAcross keeps the last runs that a store has of one writer's series: the current one, and the
// earlier ones, oldest first. It deletes an earlier series only if all later ones could be pruned. It
// spares a series that another writer has continued, such as the original of a cloned disk.
func PruneAcross(ctx context.Context, store objects.Store, current string, earlier []Ended, last int) error {
	r := Repository{Store: store, Series: current}
	p, err := r.Prune(ctx, last, 0, false)
	if err != nil {
		return err
	}
	last -= p.Kept
	folders, err := store.List(ctx, "")
	if err != nil {
		return err
	}
	for _, e := range slices.Backward(earlier) {
		if e.Series == current || !slices.ContainsFunc(folders, func(f objects.Entry) bool { return f.Name == e.Series }) {
			continue
		}
		r.Series = e.Series
		numbers, err := r.numbers(ctx, e.Series)
		switch {
		case err != nil, numbers != nil && numbers[0] >= e.Next:
		case last <= 0:
			err = deleteSeries(ctx, store, e.Series)
		case numbers != nil:
			p, err = r.Prune(ctx, last, 0, false)
			last -= p.Kept
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// deleteSeries deletes the manifests first, so that an interruption leaves no incomplete run.
func deleteSeries(ctx context.Context, store objects.Store, series string) error {
	for _, kind := range []string{runsFolder, indexesFolder, packsFolder} {
		folder := path.Join(series, kind)
		entries, err := store.List(ctx, folder)
		if err != nil {
			return err
		}
		for _, e := range entries {
			name := path.Join(folder, e.Name)
			if err := store.Delete(ctx, name); err != nil {
				return named(name, err)
			}
		}
		_ = store.Delete(ctx, folder) // an empty folder does no harm
	}
	_ = store.Delete(ctx, series) // fails if it has other files
	return nil
}
