package group

import (
	"testing"

	"cairn/platform/clock"
)

func TestOffsetsAgeOnASiteWithoutADate(t *testing.T) {
	s, g := newServedBench(t, nil).Groups, &group{state: Empty}
	retention := s.settings.Retention.Milliseconds()
	s.Expire(Time{Wall: 1})
	s.put(g, "a", 0, &offset{committed: retention, expire: -1})
	for want, wall := range []int64{2*retention - 1, 2 * retention} {
		s.now = Time{Wall: wall}
		if got := s.expireOffsets(g); got != want {
			t.Errorf("at %d, %d offsets expire", wall, got)
		}
	}
}

func TestAnOffsetsOwnRetentionSkipsSteps(t *testing.T) {
	const committed, keep, by = WallMin, 1000, 5000
	s, g := newServedBench(t, nil).Groups, &group{state: Empty}
	s.put(g, "a", 0, &offset{committed: committed, expire: committed + keep})
	basis := &clock.Basis{Steps: []clock.Step{{From: clock.Always, End: committed + 1 + by, By: by}}}
	for want, wall := range []int64{committed + by + keep - 1, committed + by + keep} {
		s.now = Time{Wall: wall, Basis: basis}
		if got := s.expireOffsets(g); got != want {
			t.Errorf("at %d, %d offsets expire", wall, got)
		}
	}
}

func TestAnOffsetFromTheFutureAgesFromTheStepBack(t *testing.T) {
	const keep, by = 1000, 1_000_000
	basis := &clock.Basis{Known: true, Steps: []clock.Step{{From: clock.Always, End: WallMin, By: -by}}}
	for passed, want := range map[int64]bool{keep: false, keep + 1: true} {
		if got := (Time{Wall: WallMin + passed, Basis: basis}).expired(WallMin+by, keep); got != want {
			t.Errorf("after %d ms, expired is %v", passed, got)
		}
	}
}
