package series

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Pruned counts what Prune has deleted.
type Pruned struct {
	Runs    int   `json:"runs"`
	Objects int   `json:"objects"`
	Bytes   int64 `json:"bytes"`
	Kept    int   `json:"kept_runs"`
}

// Prune keeps the last runs of each series, at least one, and those within a duration before the
// series' newest run. It deletes the other runs, and the objects that no kept run needs. It is safe
// beside a Writer, and after an interruption. It leaves a series alone whose needs it cannot read.
func (r *Repository) Prune(ctx context.Context, last int, within time.Duration, dryRun bool) (p Pruned, err error) {
	remove := func(name string) error {
		if dryRun {
			return nil
		}
		return named(name, r.Store.Delete(ctx, name))
	}
	var damaged []error // a damaged series must not stop the pruning of its successor
	err = r.eachSeries(ctx, func(series string, numbers []int64) error {
		kept, err := r.countWithin(ctx, series, numbers, within)
		if err != nil {
			return err
		}
		kept = min(max(kept, last, 1), len(numbers))
		used, err := r.usageOf(ctx, series, numbers[:kept])
		if err != nil {
			return err
		}
		if err := used.damage.Err(); err != nil {
			damaged = append(damaged, fmt.Errorf("series %s was not pruned: %w", series, err))
			return nil
		}
		p.Kept += kept
		for _, number := range slices.Backward(numbers[kept:]) { // first, so that every run stays complete
			if err := remove(manifestName(series, number)); err != nil {
				return err
			}
			p.Runs++
		}
		for folder, needed := range map[string]map[Ref]bool{indexesFolder: used.indexes, packsFolder: used.packs} {
			entries, err := r.Store.List(ctx, series+"/"+folder)
			if err != nil {
				return err
			}
			for _, e := range entries {
				// Higher numbers belong to a run in progress. A crash can leave a temporary file.
				if run := Ref(strings.TrimSuffix(e.Name, ".tmp")).run(); run == 0 || run > numbers[0] || needed[Ref(e.Name)] {
					continue
				}
				if err := remove(Ref(e.Name).in(series, folder)); err != nil {
					return err
				}
				p.Objects, p.Bytes = p.Objects+1, p.Bytes+e.Bytes
			}
		}
		return nil
	})
	return p, errors.Join(append(damaged, err)...)
}

// countWithin returns how many of the newest runs include all within a duration before the newest.
// It reads every manifest, because a site's clock may have been wrong for a run in between. A
// damaged manifest has no time, so it expires with the run after it.
func (r *Repository) countWithin(ctx context.Context, series string, numbers []int64, within time.Duration) (count int, _ error) {
	var oldest time.Time
	for i := 0; within > 0 && i < len(numbers); i++ {
		m, err := r.manifest(ctx, series, numbers[i])
		if isDamage(err) {
			if count == i {
				count++
			}
			continue
		} else if err != nil {
			return 0, err
		}
		if i == 0 { // a run that is dated in the future must not expire all others
			oldest = slices.MinFunc([]time.Time{m.Time, time.Now()}, time.Time.Compare).Add(-within)
		}
		if !m.Time.Before(oldest) {
			count = i + 1
		}
	}
	return count, nil
}
