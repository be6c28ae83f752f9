package series

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"cairn/engine/internal/storage/objects"
)

// Repository reads the series in a store.
type Repository struct {
	Store objects.Store
	// Series, unless empty, restricts all operations to that series.
	Series string
	// SigningKey, unless empty, must have signed every manifest that is read.
	SigningKey string
}

// Runs returns the runs of each series in order, and the damage of those that it cannot describe.
func (r *Repository) Runs(ctx context.Context) (runs []Run, damage Damage, err error) {
	err = r.eachSeries(ctx, func(series string, numbers []int64) error {
		for _, number := range slices.Backward(numbers) {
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

// Find returns the run with a number, or if that is 0, the last run up to a time. The zero time means
// the newest run. It does not choose between the backups of several clusters, except that it ignores
// those without records: a replacement machine may have made one before it is restored.
func (r *Repository) Find(ctx context.Context, number int64, at time.Time) (Run, error) {
	var found, empty []Run
	err := r.eachSeries(ctx, func(series string, numbers []int64) error {
		numbers = slices.DeleteFunc(numbers, func(n int64) bool { return number != 0 && n != number })
		switch m, err := r.lastUpTo(ctx, series, numbers, at); {
		case err != nil:
			return fmt.Errorf("%w; --series and --run select another run", err)
		case m == nil:
		case m.hasRecords():
			found = append(found, m.Run)
		default:
			empty = append(empty, m.Run)
		}
		return nil
	})
	if err != nil {
		return Run{}, err
	}
	if found == nil {
		found = empty
	}
	if found == nil {
		return Run{}, errors.New("no run matches; `cairn backup list` shows the runs")
	}
	newest := slices.MaxFunc(found, func(a, b Run) int { return a.Time.Compare(b.Time) })
	if len(found) > 1 && number != 0 || slices.ContainsFunc(found, func(run Run) bool { return run.ClusterID != newest.ClusterID }) {
		var choices []string
		for _, run := range found {
			choices = append(choices, fmt.Sprintf("%s (cluster %.40q, run %d at %s)", run.Series, run.ClusterID, run.Number, run.Time.Format(time.RFC3339)))
		}
		return Run{}, fmt.Errorf("several series match; choose one with --series: %s", strings.Join(choices, ", "))
	}
	return newest, nil
}

// lastUpTo returns the last of some runs up to a time, or nil. A run that is dated long before that
// time may have been made after it, by a site whose clock was reset. Then earlier runs are read too.
func (r *Repository) lastUpTo(ctx context.Context, series string, numbers []int64, at time.Time) (last *manifest, _ error) {
	const plausible = 24 * time.Hour
	for _, n := range numbers {
		switch m, err := r.manifest(ctx, series, n); {
		case last != nil && isDamage(err):
		case err != nil:
			return nil, err
		case at.IsZero():
			return m, nil
		case m.Time.Truncate(time.Second).After(at): // times are shown in seconds
		case at.Sub(m.Time) <= plausible:
			return m, nil
		case last == nil || m.Time.After(last.Time):
			last = m
		}
	}
	return last, nil
}

func (m *manifest) hasRecords() bool {
	for _, h := range m.Partitions {
		if h.End > 0 {
			return true
		}
	}
	return false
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

func (r *Repository) manifest(ctx context.Context, series string, number int64) (m *manifest, err error) {
	name := manifestName(series, number)
	data, err := r.Store.Get(ctx, name, documentBytesMax)
	if err == nil {
		m, err = decodeManifest(data, r.SigningKey)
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
	x := new(index)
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
