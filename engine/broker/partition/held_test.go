package partition

import (
	"maps"
	"slices"
	"testing"
	"time"
)

// leadWithout3 returns a leader at offset 10, whose followers 2 and 3 have all records.
func leadWithout3(t *testing.T, m Membership) (*State, Membership) {
	m.Replicas, m.InSync, m.InSyncMin = []Member{{2, 1}, {3, 1}}, []int32{1, 2}, 2
	s := &State{}
	s.Open(0, 10, 0, 10)
	if err := s.Lead(1, m, 1); err != nil {
		t.Fatal(err)
	}
	storeEverywhere(s, m)
	return s, m
}

func storeEverywhere(s *State, m Membership) {
	s.FlushedTo(s.End())
	for _, follower := range m.Replicas {
		_, _ = s.SetDurableOffset(follower, 1, s.End(), 1)
	}
}

func TestAHeldLeaderAsksBeforeItCommits(t *testing.T) {
	for name, change := range map[string]func(*State){"an append": func(s *State) { s.Appended(11, 1) }, "a deletion": (*State).Deleting} {
		s, m := leadWithout3(t, Membership{Held: true})
		if s.Releases() {
			t.Fatal("an idle leader ends the hold")
		}
		change(s)
		storeEverywhere(s, m)
		releases := s.Releases()
		if isr, ok := s.ProposeInSync(1, time.Hour); !releases || !ok || !slices.Equal(isr, m.Replicas[:1]) || s.HighWatermark() != 10 {
			t.Fatalf("%s: proposed %v at the high watermark %d", name, isr, s.HighWatermark())
		}
		m.Epoch, m.Held = 1, false
		if err := s.Lead(1, m, 1); err != nil || s.HighWatermark() != s.End() || s.Releases() {
			t.Errorf("%s: the high watermark is %d: %v", name, s.HighWatermark(), err)
		}
	}
}

func TestABarredFollowerIsMeasuredButDoesNotJoin(t *testing.T) {
	s, m := leadWithout3(t, Membership{Barred: []int32{3}})
	s.Appended(11, 100)
	s.Time(100)
	s.FlushedTo(11)
	s.Time(105)
	storeEverywhere(s, m)
	s.Time(130)
	for _, want := range []map[int32]time.Duration{{1: 5, 2: 30, 3: 30}, {}} {
		got := map[int32]time.Duration{}
		s.Delays(1, got)
		if !maps.Equal(got, want) {
			t.Errorf("the delays are %v, want %v", got, want)
		}
	}
	if isr, ok := s.ProposeInSync(130, time.Hour); ok {
		t.Errorf("proposed %v", isr)
	}
}
