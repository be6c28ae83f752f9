package partition

import (
	"testing"
	"time"
)

func TestFollowersThatReplicateNothingStayOutOfTheISR(t *testing.T) {
	const lagMax = 30 * time.Second
	a, b := Member{2, 7}, Member{3, 8}
	m := Membership{Epoch: 1, Replicas: []Member{a, b}, InSync: []int32{1, 2, 3}, InSyncMin: 2}
	var s State
	s.Open(0, 0, -1, 0)
	if err := s.Lead(0, m, time.Second); err != nil {
		t.Fatal(err)
	}
	report := func(m Member, offset int64, now time.Duration) {
		t.Helper()
		if _, err := s.SetDurableOffset(m, 0, offset, now); err != nil {
			t.Fatal(err)
		}
	}
	checkStarved := func(want time.Duration) {
		t.Helper()
		if since, _ := s.Replication(); since != want {
			t.Fatalf("starved since %v, want %v", since, want)
		}
	}
	s.Appended(10, time.Second)
	s.FlushedTo(10)
	report(a, 10, 2*time.Second)
	checkStarved(0) // one follower has everything
	report(b, 10, 2*time.Second)
	s.Appended(30, time.Minute)
	s.FlushedTo(30)
	report(a, 10, time.Minute+time.Second)
	checkStarved(time.Minute)

	now := time.Minute + lagMax + time.Second
	if isr, ok := s.ProposeInSync(now, lagMax); !ok || len(isr) != 0 {
		t.Fatalf("the followers in the ISR are %v", isr)
	}
	b.Epoch++ // registering again is no progress
	if err := s.Lead(0, Membership{Epoch: 2, Replicas: []Member{a, b}, InSync: []int32{1}, InSyncMin: 2}, now); err != nil {
		t.Fatal(err)
	}
	report(a, 10, now)
	report(b, 10, now)
	if isr, ok := s.ProposeInSync(now, lagMax); ok {
		t.Fatalf("%v are readmitted at the stalled high watermark %d", isr, s.HighWatermark())
	}
	report(a, 20, now+time.Second)
	if isr, ok := s.ProposeInSync(now+time.Second, lagMax); !ok || len(isr) != 1 || isr[0] != a {
		t.Fatalf("after one follower's progress, the followers in the ISR are %v", isr)
	}
}
