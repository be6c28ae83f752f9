package series

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"cairn/engine/storage/backup/archive"
)

func TestWrongClock(t *testing.T) {
	const century = 100 * 365 * 24 * time.Hour
	m, ctx := newModel(t, 1), t.Context()
	today := time.Since(hour(24)).Truncate(time.Hour)
	for _, skew := range []time.Duration{today, today, 0, 0, today, today + century} {
		m.skew = skew
		must(0, m.run())
	}
	if run := must(m.Find(ctx, 0, hour(1).Add(today))); run.Number != 1 {
		t.Errorf("the time of run 1 selects run %d", run.Number)
	}
	if p := must(m.Prune(ctx, 0, 30*24*time.Hour, false)); p.Runs != 0 {
		t.Errorf("%d of today's runs were deleted", p.Runs)
	}
}

func TestPruningPastDamage(t *testing.T) {
	m := modelWithRuns(t, 5)
	const earlier = "19690101-aaaaaaaa"
	m.store.objects[manifestName(earlier, 1)] = []byte("damaged")
	m.store.objects[manifestName(must(DecodeState(m.saved)).Series, 1)] = []byte("damaged")
	if p, err := m.Prune(t.Context(), 0, time.Hour, false); p.Runs != 3 || !strings.Contains(fmt.Sprint(err), earlier+" was not pruned") {
		t.Errorf("got %+v and %v", p, err)
	}
	m.store.objects[manifestName(must(DecodeState(m.saved)).Series, 4)] = []byte("damaged")
	if p, _ := m.Prune(t.Context(), 0, time.Hour, false); p.Runs != 0 {
		t.Error("a damaged run was deleted, although it may be recent")
	}
}

// interrupted is a store that calls a function before the nth read.
type interrupted struct {
	*memory
	n  int
	by func()
}

func (s *interrupted) Get(ctx context.Context, name string, bytesMax int64) ([]byte, error) {
	if s.n--; s.n == 0 {
		s.by()
	}
	return s.memory.Get(ctx, name, bytesMax)
}

func TestPrunedObjectsAreNotDamage(t *testing.T) {
	prunedAtRead := func(n int) *Repository {
		m := modelWithRuns(t, 4)
		return &Repository{Store: &interrupted{m.store, n, func() { must(m.Prune(t.Context(), 1, 0, false)) }}}
	}
	for _, n := range []int{1, 5, 20} {
		if v := must(prunedAtRead(n).Verify(t.Context(), false, quiet)); len(v.Damage) > 0 {
			t.Errorf("read %d: %v", n, v.Damage)
		}
	}
	if runs, damage, err := prunedAtRead(1).Runs(t.Context()); len(runs) != 1 || damage != nil || err != nil {
		t.Errorf("the list has %v, %v and %v", runs, damage, err)
	}
}

func TestSweep(t *testing.T) {
	m, ctx := modelWithRuns(t, 2), t.Context()
	outdated, before := must(DecodeState(m.saved)), len(m.store.objects)
	for range 3 {
		m.store.failIn = 2
		m.run()
	}
	if err := outdated.Sweep(ctx, m.store, func(*State) error { return errInjected }); !errors.Is(err, errInjected) || len(m.store.objects) != before+3 {
		t.Fatalf("a replaced writer gets %v, and leaves %d packs", err, len(m.store.objects)-before)
	}
	if must(0, outdated.Sweep(ctx, m.store, m.save)); len(m.store.objects) != before {
		t.Errorf("%d packs are left", len(m.store.objects)-before)
	}
	must(0, m.run())
	must(0, outdated.Sweep(ctx, m.store, m.save))
	must(0, m.check(must(m.Find(ctx, 0, time.Time{}))))
}

func TestPruneAcrossSeries(t *testing.T) {
	m, ctx := newModel(t, 1), t.Context()
	var names []string // foreign, continued by a clone, two earlier ones, current
	for range 5 {
		state := NewState(hour(0))
		m.saved, names = must(state.Encode()), append(names, state.Series)
		for range 3 {
			must(0, m.run())
		}
	}
	const onAnotherDisk = "19690101-aaaaaaaa"
	earlier := []Ended{{names[1], 3}, {names[2], 4}, {onAnotherDisk, 9}, {names[3], 4}}
	if err := PruneAcross(ctx, m.store, onAnotherDisk, earlier, 1); !errors.Is(err, ErrNoRuns) {
		t.Fatalf("without the current series: %v", err)
	}
	must(0, PruneAcross(ctx, m.store, names[4], earlier, 5))
	for i, want := range []int{3, 3, 0, 2, 3} {
		if got := must(m.numbers(ctx, names[i])); len(got) != want {
			t.Errorf("series %d has the runs %v, want %d", i, got, want)
		}
	}
	if left, v := must(m.store.List(ctx, names[2])), must(m.Verify(ctx, false, quiet)); len(left)+len(v.Damage) > 0 {
		t.Errorf("%v are left, and the damage is %v", left, v.Damage)
	}
}

func TestPruneKeepsRunsByCountAndAge(t *testing.T) {
	for _, c := range []struct {
		last     int
		within   time.Duration // of four hourly runs
		archived int64
		kept     int
	}{{0, 0, 0, 1}, {3, 0, 0, 3}, {9, 0, 0, 4}, {1, time.Hour - 1, 0, 1}, {1, time.Hour, 0, 2}, {1, time.Hour, 1, 4}, {1, 0, 1, 1}} {
		s := newSite(t, 1)
		s.runs(4)
		s.store.archived = manifestName(s.state.Series, c.archived)
		before := len(s.store.objects)
		planned, _ := s.Prune(t.Context(), c.last, c.within, true)
		done, _ := s.Prune(t.Context(), c.last, c.within, false)
		if left := must(s.numbers(t.Context(), s.state.Series)); len(left) != c.kept || planned != done || len(s.store.objects) != before-done.Runs-done.Objects {
			t.Errorf("%+v: the runs %v remain; planned %+v, done %+v", c, left, planned, done)
		}
	}
}

func TestPruneSparesForeignFilesAndARunInProgress(t *testing.T) {
	s := newSite(t, 1)
	s.runs(3)
	delete(s.store.objects, manifestName(s.state.Series, 3))
	spared := map[string]bool{
		Ref("notes").in(s.state.Series, packsFolder): true,
		s.objectsOf(packsFolder, 3)[0] + ".tmp":      true,
		s.objectsOf(packsFolder, 2)[0] + ".tmp":      false,
	}
	for name := range spared {
		s.store.objects[name] = []byte{1}
	}
	must(s.Prune(t.Context(), 1, 0, false))
	for name, want := range spared {
		if (s.store.objects[name] != nil) != want {
			t.Errorf("%s: want spared %t", name, want)
		}
	}
}

func TestSweepStopsAtDamageAndFailures(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*site)
		want   error
		sweeps int
	}{
		"a failed deletion": {func(s *site) { s.store.failIn = 1 }, errInjected, 1},
		"a missing index": {func(s *site) {
			s.run()
			s.state.Next-- // as at a checkpoint of that run
			for _, name := range append(s.objectsOf(indexesFolder, 2), manifestName(s.state.Series, 2)) {
				delete(s.store.objects, name)
			}
		}, archive.ErrDamaged, 0},
		"nothing to delete": {func(s *site) { s.state.Next++ }, nil, 0},
	} {
		s := newSite(t, 1)
		s.runs(1)
		saved := must(s.state.Encode())
		s.runs(1)
		delete(s.store.objects, manifestName(s.state.Series, 2))
		s.state = must(DecodeState(saved))
		c.change(s)
		before := len(s.store.objects)
		err := s.state.Sweep(t.Context(), s.store, func(*State) error { return nil })
		if !errors.Is(err, c.want) || len(s.store.objects) != before || int(s.state.Sweeps) != c.sweeps {
			t.Errorf("%s: %d sweeps leave %d of %d objects: %v", name, s.state.Sweeps, len(s.store.objects), before, err)
		}
	}
}
