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
