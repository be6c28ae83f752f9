package series

import (
	"errors"
	"maps"
	"reflect"
	"strings"
	"testing"

	"cairn/engine/storage/backup/objects"
)

// first returns the name of an object of the current series' oldest run.
func (s *site) first(folder string) string {
	entries := must(s.store.List(s.t.Context(), s.state.Series+"/"+folder))
	return Ref(entries[0].Name).in(s.state.Series, folder)
}

// replace begins a later series, and returns the one that has ended.
func (s *site) replace() Ended {
	ended := Ended{s.state.Series, s.state.Next}
	s.state = NewState(hour(0))
	s.state.Next = ended.Next
	s.runs(1)
	return ended
}

func TestOnlyACompleteSeriesOfTheClusterIsAReplacement(t *testing.T) {
	for name, prepare := range map[string]func(*site){
		"another cluster": func(s *site) { s.cluster = "other"; s.replace() },
		"a missing pack":  func(s *site) { s.replace(); delete(s.store.objects, s.first(packsFolder)) },
		"an empty pack":   func(s *site) { s.replace(); s.store.objects[s.first(packsFolder)] = []byte{} },
	} {
		s := newSite(t, 1)
		s.runs(2)
		s.Series = s.state.Series
		prepare(s)
		if _, err := s.DeleteSeries(t.Context(), false, false); !errors.Is(err, ErrMaybeInUse) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestADamagedSeriesThatHasEndedStaysUntilItIsDue(t *testing.T) {
	s := newSite(t, 1)
	s.runs(3)
	delete(s.store.objects, s.first(indexesFolder))
	ended := s.replace()
	for _, want := range []int{3, 0} {
		err := PruneAcross(t.Context(), s.store, s.state.Series, []Ended{ended}, 2)
		if got := must(s.numbers(t.Context(), ended.Series)); err != nil || len(got) != want {
			t.Errorf("it has the runs %v, want %d: %v", got, want, err)
		}
		s.runs(1)
	}
}

func TestEmptyAndDeniedPacksAreDamage(t *testing.T) {
	s := newSite(t, 1)
	s.runs(3)
	s.store.denied = s.first(packsFolder)
	if v, err := s.Verify(t.Context(), false, quiet); err != nil || len(v.Damage) != 1 {
		t.Errorf("one denied pack gives %v and %v", v.Damage, err)
	}
	s.store.denied = s.state.Series + "/" + packsFolder
	if _, err := s.Verify(t.Context(), false, quiet); !errors.Is(err, objects.ErrDenied) {
		t.Errorf("a key that may read no pack gives %v", err)
	}
	s.store.denied, s.store.objects[s.first(packsFolder)] = "", []byte{}
	if v, err := s.Verify(t.Context(), true, quiet); err != nil || len(v.Damage) != 1 {
		t.Errorf("an empty pack gives %v and %v", v.Damage, err)
	}
}

func TestSeriesIsDeletedOnlyIfReplacedOrForced(t *testing.T) {
	for name, c := range map[string]struct {
		prepare       func(*site)
		force, dryRun bool
		deleted       bool
	}{
		"in use":                    {prepare: func(*site) {}},
		"forced":                    {prepare: func(*site) {}, force: true, deleted: true},
		"a dry run":                 {prepare: func(*site) {}, force: true, dryRun: true},
		"replaced":                  {prepare: func(s *site) { s.replace() }, deleted: true},
		"by a run of the same time": {prepare: func(s *site) { s.state.Next--; s.replace() }},
		"by a run without records":  {prepare: func(s *site) { s.partitions = 0; s.replace() }},
		"damaged, and replaced days later": {deleted: true, prepare: func(s *site) {
			s.store.objects[manifestName(s.Series, 1)], s.state.Next, s.cluster = []byte("x"), 50, "c"
			s.replace()
		}},
		"missing":        {prepare: func(s *site) { s.Series = "19690101-aaaaaaaa" }, force: true},
		"another folder": {prepare: func(s *site) { s.Series, s.store.objects["photos/packs/1"] = "photos", []byte{1} }, force: true},
	} {
		s := newSite(t, 1)
		s.runs(1)
		s.Series, s.store.objects[manifestName(s.state.Series, 2)+".tmp"] = s.state.Series, []byte{1}
		c.prepare(s)
		want := maps.Clone(s.store.objects)
		maps.DeleteFunc(want, func(name string, _ []byte) bool { return c.deleted && strings.HasPrefix(name, s.Series) })
		_, err := s.DeleteSeries(t.Context(), c.force, c.dryRun)
		if (err == nil) != (c.deleted || c.dryRun) || !reflect.DeepEqual(s.store.objects, want) {
			t.Errorf("%s: %d objects remain, want %d: %v", name, len(s.store.objects), len(want), err)
		}
	}
}

func TestFailedDeletionOfASeriesLeavesNoIncompleteRun(t *testing.T) {
	for nth := 0; ; nth++ {
		s := newSite(t, 1)
		s.runs(2)
		s.Series, s.store.objects[manifestName(s.state.Series, 3)+".tmp"] = s.state.Series, []byte{1}
		if nth == len(s.store.objects) {
			return
		}
		s.store.failIn = 2*nth + 1
		_, err := s.DeleteSeries(t.Context(), true, false)
		if v, _ := s.Verify(t.Context(), false, quiet); !errors.Is(err, errInjected) || len(v.Damage) > 0 {
			t.Errorf("deletion %d fails: got %v, and the damage %v", nth, err, v.Damage)
		}
	}
}

func TestCurrentSeriesIsNeverDeletedAsAnEarlierOne(t *testing.T) {
	s := newSite(t, 1)
	s.runs(1)
	must(0, PruneAcross(t.Context(), s.store, s.state.Series, []Ended{{s.state.Series, 9}}, 1))
	s.restore(1, 1)
}
