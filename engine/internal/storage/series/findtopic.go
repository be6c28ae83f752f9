package series

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"filippo.io/age"

	"cairn/engine/internal/storage/archive"
)

// namesakeRunsMax is how many runs are searched for an earlier topic of the same name, unless a
// period needs all manifests anyway.
const namesakeRunsMax = 200

// SelectTopic returns the newest run that has a topic, from a selected run backwards. It stays within
// that run's cluster. If the name has belonged to several topics, it takes the one that existed at
// the end of the period, and the restore names the one before.
func (r *Repository) SelectTopic(ctx context.Context, from Selection, topic string, period Period, identities []age.Identity) (Selection, error) {
	finder := topicFinder{repository: r, name: topic, identities: identities, known: map[string]*archive.Topic{}}
	defer finder.close()
	for _, run := range from.empty { // the deleted topic may have been the only one
		if run.ClusterID == from.ClusterID && run.Time.After(from.Time) {
			from.Run = run
		}
	}
	var found *archive.Topic
	result, searched := from, 0
	for m, err := range r.runsUpTo(ctx, from.Run) {
		var t *archive.Topic
		if err == nil && m.ClusterID == from.ClusterID {
			t, err = finder.find(ctx, m)
		}
		searched++
		switch damaged := isDamage(err) || errors.Is(err, archive.ErrDamaged); {
		case damaged && searched == 1: // FetchIntact repairs or reports that
			return from, nil
		case damaged && found == nil:
			result.skipped = append(result.skipped, skippedRun{m.Series, m.Number, err})
		case err != nil && found != nil: // such as a series for another key; it can only have a namesake
			if !damaged {
				return result, ctx.Err()
			}
		case err != nil:
			return Selection{}, err
		case found == nil && t == nil:
			result.skipped = nil // the topic was deleted before those runs
		case found == nil:
			found, result.Run, searched = t, m.Run, 1
		case t != nil && !found.Lineage().Related(t.Lineage()):
			if period.Until.IsZero() || m.Time.Before(period.Until) {
				result.notes = []string{describeNamesake(topic, m.Run)}
				return result, nil
			}
			found, result = t, Selection{Run: m.Run}
		case period.IsZero() && searched > namesakeRunsMax:
			return result, nil
		}
	}
	if found == nil {
		return Selection{}, fmt.Errorf("run %d of series %s has no topic %q, and neither has an earlier intact run", from.Number, from.Series, topic)
	}
	return result, nil
}

func describeNamesake(topic string, last Run) string {
	return fmt.Sprintf("an earlier topic named %s was last backed up at %s, and is not included; to restore that one, add --series %s --run %d",
		topic, last.Time.UTC().Format(time.RFC3339), last.Series, last.Number)
}

// runsUpTo yields the manifests of a run, of the earlier runs of its series, and of the earlier runs
// of other series, newest first. After an error, the manifest only names the run.
func (r *Repository) runsUpTo(ctx context.Context, last Run) iter.Seq2[*manifest, error] {
	return func(yield func(*manifest, error) bool) {
		numbers, ends := map[string][]int64{}, []Run{last}
		err := r.eachSeries(ctx, func(series string, all []int64) error {
			numbers[series] = all
			if series == last.Series {
				return nil
			}
			m, _, err := r.lastUpTo(ctx, series, all, last.Time)
			if m != nil {
				ends = append(ends, m.Run)
			}
			if errors.Is(err, ErrOtherKey) { // such a series is not used
				return nil
			}
			return err
		})
		if err != nil {
			yield(&manifest{Run: last}, err)
			return
		}
		slices.SortStableFunc(ends[1:], func(a, b Run) int { return b.Time.Compare(a.Time) })
		for _, end := range ends {
			earlier := slices.DeleteFunc(numbers[end.Series], func(n int64) bool { return n > end.Number })
			if !r.yieldManifests(ctx, end.Series, earlier, yield) {
				return
			}
		}
	}
}

func (r *Repository) yieldManifests(ctx context.Context, series string, numbers []int64, yield func(*manifest, error) bool) bool {
	r, stop := r.prefetchingManifests(ctx, series, numbers)
	defer stop()
	for _, n := range numbers {
		m, err := r.manifest(ctx, series, n)
		if err != nil {
			m = &manifest{Run: Run{Series: series, Number: n}}
		}
		if !yield(m, err) {
			return false
		}
	}
	return true
}

// topicFinder looks for a name in many runs. Manifests have only topic IDs, so it decrypts the
// metadata of each run that has an unknown one.
type topicFinder struct {
	repository *Repository
	name       string
	identities []age.Identity
	// known has the topics by ID. Those with other names are nil.
	known map[string]*archive.Topic
	cache *cache
}

// find returns the topic as some run describes it, or nil if this run lacks it.
func (f *topicFinder) find(ctx context.Context, m *manifest) (*archive.Topic, error) {
	if t, certain := f.lookUp(m); certain {
		return t, nil
	}
	if f.cache == nil || f.cache.series != m.Series {
		f.close()
		var err error
		if f.cache, err = f.repository.newCache(ctx, m.Series, f.identities); err != nil {
			return nil, err
		}
	}
	d, err := f.cache.readMetadata(ctx, m, true, new(Damage))
	if err != nil {
		return nil, err
	}
	for _, t := range d.Topics {
		f.known[string(t.ID)] = nil
		if t.Name == f.name {
			f.known[string(t.ID)] = &t
		}
	}
	if t, certain := f.lookUp(m); certain || len(d.lost) == 0 {
		return t, nil
	}
	return nil, fmt.Errorf("%w: run %d of series %s has lost the names of topics", archive.ErrDamaged, m.Number, m.Series)
}

func (f *topicFinder) lookUp(m *manifest) (_ *archive.Topic, certain bool) {
	certain = true
	for key := range m.Partitions {
		id, _ := key.split()
		t, known := f.known[string(id)]
		if t != nil {
			return t, true
		}
		certain = certain && known
	}
	return nil, certain
}

func (f *topicFinder) close() {
	if f.cache != nil {
		f.cache.close()
	}
}
