package series

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"cairn/engine/storage/backup/objects"
)

// Repository reads the series in a store.
type Repository struct {
	Store objects.Store
	// Series, unless empty, restricts all operations to that series.
	Series string
	// One of SigningKeys, if there are any, must have signed every manifest that is read.
	SigningKeys []string
	// OnOtherKey, unless nil, is told of each other manifest, which is then read nevertheless. It
	// may be called concurrently, and repeatedly for a run.
	OnOtherKey func(series string, number int64)
	// Requests is how many requests may be in flight. Below 2, the store is used sequentially.
	Requests int
	// EmptyTree encodes znodes that consist of the root. FetchIntact needs it if the znodes are lost.
	EmptyTree func() (io.Reader, error)
}

// Runs returns the runs of each series in order, and the damage of those that it cannot describe.
func (r *Repository) Runs(ctx context.Context) (runs []Run, damage Damage, err error) {
	err = r.eachSeries(ctx, func(series string, numbers []int64) error {
		slices.Reverse(numbers)
		r, stop := r.prefetchingManifests(ctx, series, numbers)
		defer stop()
		for _, number := range numbers {
			if m, err := r.manifest(ctx, series, number); err == nil {
				runs = append(runs, m.Run)
			} else if errors.Is(err, objects.ErrMissing) {
				continue // it was pruned after the listing
			} else if err := damage.add(err); err != nil {
				return err
			}
		}
		return nil
	})
	return runs, damage, err
}

// ErrNoRuns means that a store, or the selected series, has no completed run.
var ErrNoRuns = errors.New("no completed backup was found: check the location and the series")

// eachSeries calls visit for each series that has runs, with their numbers in descending order.
func (r *Repository) eachSeries(ctx context.Context, visit func(series string, numbers []int64) error) error {
	folders, err := r.Store.List(ctx, "")
	if err != nil {
		return fmt.Errorf("list the backups: %w", err)
	}
	result := ErrNoRuns
	for _, folder := range folders {
		if !seriesName().MatchString(folder.Name) || r.Series != "" && folder.Name != r.Series {
			continue
		}
		numbers, err := r.numbers(ctx, folder.Name)
		if err != nil {
			return err
		}
		if numbers != nil {
			if result = visit(folder.Name, numbers); result != nil {
				break
			}
		}
	}
	return result
}

// numbers returns the numbers of a series' runs in descending order.
func (r *Repository) numbers(ctx context.Context, series string) (numbers []int64, _ error) {
	entries, err := r.Store.List(ctx, series+"/"+runsFolder)
	if err != nil {
		return nil, fmt.Errorf("list the runs of series %s: %w", series, err)
	}
	for _, e := range entries {
		if n := parseNumber(e.Name); n > 0 {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	slices.Reverse(numbers)
	return numbers, nil
}

// list returns the packs or the indexes of a series.
func (r *Repository) list(ctx context.Context, series, folder string) (map[Ref]objects.Entry, error) {
	entries, err := r.Store.List(ctx, series+"/"+folder)
	if err != nil {
		return nil, fmt.Errorf("list the %s of series %s: %w", folder, series, err)
	}
	listed := make(map[Ref]objects.Entry, len(entries))
	for _, e := range entries {
		if Ref(e.Name).run() > 0 {
			listed[Ref(e.Name)] = e
		}
	}
	return listed, nil
}

func (r *Repository) manifest(ctx context.Context, series string, number int64) (m *manifest, err error) {
	name := manifestName(series, number)
	data, err := r.Store.Get(ctx, name, documentBytesMax)
	if err == nil {
		m, err = r.authenticate(data, series, number)
	}
	if err == nil && (m.Series != series || m.Number != number) {
		err = fmt.Errorf("%w: it describes run %d of series %.40q", ErrAltered, m.Number, m.Series)
	}
	return m, named(name, err)
}

func (r *Repository) index(ctx context.Context, series string, ref Ref) (*index, error) {
	data, err := r.getHashed(ctx, series, indexesFolder, ref, documentBytesMax)
	if err != nil {
		return nil, err
	}
	x := &index{encoded: data}
	if err = decode(data, x); err == nil {
		err = x.validate()
	}
	return x, named(ref.in(series, indexesFolder), err)
}

// getHashed returns a pack or an index, after verifying its hash.
func (r *Repository) getHashed(ctx context.Context, series, folder string, ref Ref, bytesMax int64) ([]byte, error) {
	if ref.run() == 0 {
		return nil, fmt.Errorf("%w: series %s has the invalid reference %.100q", ErrAltered, series, ref)
	}
	name := ref.in(series, folder)
	data, err := r.Store.Get(ctx, name, bytesMax)
	if err == nil && refOf(ref.run(), data) != ref {
		err = ErrAltered
	}
	return data, named(name, err)
}

func named(object string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", object, err)
}
