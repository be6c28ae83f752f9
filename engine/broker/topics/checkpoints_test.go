package topics

import (
	"testing"
	"time"
)

func TestCheckpointTimers(t *testing.T) {
	for name, x := range map[string]struct {
		load  time.Duration // how long high watermarks keep advancing
		spare bool
		want  [checkpointLevels]int
	}{
		"idle":          {0, false, [...]int{0, 0, 0}},
		"one record":    {time.Second, false, [...]int{1, 1, 1}},
		"an hour":       {time.Hour, false, [...]int{660, 54, 6}},
		"an hour, worn": {time.Hour, true, [...]int{714, 0, 6}},
	} {
		var timers checkpointTimers
		var got [checkpointLevels]int
		const never = 2 * time.Hour
		for now := time.Second; now < never; now += time.Second {
			next := timers.earliest(never)
			level, due := timers.take(now)
			if due != (next == now) {
				t.Fatalf("%s: at %v, due is %v but the next timer is at %v", name, now, due, next)
			}
			if due {
				got[level]++
			}
			if now <= x.load {
				timers.start(now, time.Minute, x.spare)
			}
		}
		if got != x.want {
			t.Errorf("%s: checkpoints by level: %v, want %v", name, got, x.want)
		}
	}
}
