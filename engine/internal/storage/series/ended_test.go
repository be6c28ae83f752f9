package series

import (
	"errors"
	"testing"

	"cairn/engine/internal/storage/objects"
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
