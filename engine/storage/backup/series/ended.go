package series

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"cairn/engine/storage/backup/archive"
	"cairn/engine/storage/backup/objects"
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
			_, err = r.deleteSeries(ctx, e.Series, numbers, false)
		case numbers != nil:
			p, err = r.Prune(ctx, last, 0, false)
			last -= p.Kept
		}
		if errors.Is(err, archive.ErrDamaged) { // that has ended the series; it stays until it is due
			return nil
		} else if err != nil {
			return err
		}
	}
	return nil
}

// ErrMaybeInUse means that nothing shows that a connector has left a series.
var ErrMaybeInUse = errors.New("no other series of its cluster has a newer, complete run with records, so this one may still be needed")

// DeleteSeries deletes the series r.Series. Unless force is true, it fails with ErrMaybeInUse if no
// other series has replaced it: a connector that may not read would go on adding incomplete runs.
func (r *Repository) DeleteSeries(ctx context.Context, force, dryRun bool) (Pruned, error) {
	folders, err := r.Store.List(ctx, "")
	if err != nil {
		return Pruned{}, fmt.Errorf("list the backups: %w", err)
	}
	if !seriesName().MatchString(r.Series) || !slices.ContainsFunc(folders, func(f objects.Entry) bool { return f.Name == r.Series }) {
		return Pruned{}, fmt.Errorf("the location has no series %.40q; `cairn backup list` shows the series", r.Series)
	}
	if !force {
		if err := r.checkReplaced(ctx); err != nil {
			return Pruned{}, err
		}
	}
	numbers, err := r.numbers(ctx, r.Series)
	if err != nil {
		return Pruned{}, err
	}
	return r.deleteSeries(ctx, r.Series, numbers, dryRun)
}

// checkReplaced returns ErrMaybeInUse unless another series of the same cluster has a newer run with
// records, which lacks no object.
func (r *Repository) checkReplaced(ctx context.Context) error {
	began, _ := time.Parse(dayLayout, dayOf(r.Series))
	own := Run{Time: began.AddDate(0, 0, 1)} // applies without an intact run
	var others []Run
	all := *r
	all.Series = ""
	err := all.eachSeries(ctx, func(series string, numbers []int64) error {
		m, _, err := all.lastUpTo(ctx, series, numbers, time.Time{})
		switch {
		case m == nil:
		case series == r.Series:
			own = m.Run
		case m.hasRecords():
			others = append(others, m.Run)
		}
		return err
	})
	if err != nil && !errors.Is(err, ErrNoRuns) {
		return err
	}
	for _, other := range others {
		if !other.Time.After(own.Time) || (own.Series != "" && other.ClusterID != own.ClusterID) {
			continue
		}
		if c, err := Confirm(ctx, r.Store, other); err != nil || len(c.Damage) == 0 {
			return err
		}
	}
	return ErrMaybeInUse
}

func (r *Repository) deleteSeries(ctx context.Context, series string, numbers []int64, dryRun bool) (p Pruned, _ error) {
	if err := r.deleteExcept(ctx, series, numbers, dryRun, &p, func(Ref) bool { return false }); err != nil || dryRun {
		return p, err
	}
	leftovers, err := r.Store.List(ctx, path.Join(series, runsFolder)) // such as a temporary file
	for _, e := range leftovers {
		err = errors.Join(err, r.Store.Delete(ctx, path.Join(series, runsFolder, e.Name)))
	}
	for _, folder := range []string{runsFolder, indexesFolder, packsFolder, ""} {
		_ = r.Store.Delete(ctx, path.Join(series, folder)) // an empty folder does no harm
	}
	return p, err
}
