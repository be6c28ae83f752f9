package series

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"cairn/engine/storage/backup/objects"
)

// Pruned counts what Prune has deleted.
type Pruned struct {
	Runs    int   `json:"runs"`
	Objects int   `json:"objects"`
	Bytes   int64 `json:"bytes"`
	Kept    int   `json:"kept_runs"`
	// Versioned means that the store keeps what was deleted. The caller sets it.
	Versioned bool `json:"versioned,omitempty"`
}

// Prune keeps the last runs of each series, at least one, and those within a duration before the
// series' newest run. It deletes the other runs, and the objects that no kept run needs. It is safe
// beside a Writer, and after an interruption. It leaves a series alone whose needs it cannot read.
func (r *Repository) Prune(ctx context.Context, last int, within time.Duration, dryRun bool) (p Pruned, err error) {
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
		return r.deleteExcept(ctx, series, numbers[kept:], dryRun, &p, func(ref Ref) bool {
			// Higher numbers belong to a run in progress. A crash can leave a temporary file.
			run := Ref(strings.TrimSuffix(string(ref), ".tmp")).run()
			return run == 0 || run > numbers[0] || used.indexes[ref] || used.packs[ref]
		})
	})
	return p, errors.Join(append(damaged, err)...)
}

// deleteExcept deletes runs, and then the indexes and packs that are not spared. In this order, an
// interruption leaves every remaining run complete. It adds the counts to p.
func (r *Repository) deleteExcept(ctx context.Context, series string, numbers []int64, dryRun bool, p *Pruned, spared func(Ref) bool) error {
	var manifests, others []string
	for _, number := range slices.Backward(numbers) {
		manifests = append(manifests, manifestName(series, number))
	}
	for _, folder := range []string{indexesFolder, packsFolder} {
		entries, err := r.Store.List(ctx, series+"/"+folder)
		if err != nil {
			return err
		}
		for _, e := range entries {
			if !spared(Ref(e.Name)) {
				others, p.Bytes = append(others, Ref(e.Name).in(series, folder)), p.Bytes+e.Bytes
			}
		}
	}
	p.Runs, p.Objects = p.Runs+len(manifests), p.Objects+len(others)
	if dryRun {
		return nil
	}
	if err := r.deleteAll(ctx, manifests); err != nil {
		return err
	}
	return r.deleteAll(ctx, others)
}

// bulkDeleter is a Store that can delete many objects with one request.
type bulkDeleter interface {
	DeleteAll(ctx context.Context, names []string) error
}

// deleteAll begins with the first name. Not every provider can delete in bulk, so after any error it
// deletes the objects singly.
func (r *Repository) deleteAll(ctx context.Context, names []string) error {
	if bulk, ok := r.Store.(bulkDeleter); ok && len(names) > r.Requests && bulk.DeleteAll(ctx, names) == nil {
		return nil
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(max(r.Requests, 1))
	for _, name := range names {
		group.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			return named(name, r.Store.Delete(ctx, name))
		})
	}
	return group.Wait()
}

// countWithin returns how many of the newest runs include all within a duration before the newest.
// It reads every manifest, because a site's clock may have been wrong for a run in between. A
// damaged manifest has no time, so it expires with the run after it. An archived one is kept.
func (r *Repository) countWithin(ctx context.Context, series string, numbers []int64, within time.Duration) (count int, _ error) {
	r, stop := r.prefetchingManifests(ctx, series, numbers)
	defer stop()
	var oldest time.Time
	for i := 0; within > 0 && i < len(numbers); i++ {
		m, err := r.manifest(ctx, series, numbers[i])
		if isDamage(err) {
			if count == i || errors.Is(err, objects.ErrArchived) {
				count = i + 1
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
