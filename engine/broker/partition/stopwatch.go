package partition

import "time"

// stopwatch measures how long a replica takes to store the leader's records, one append at a time.
type stopwatch struct {
	end     int64 // the offset to be reached; 0 while the stopwatch does not run
	since   time.Duration
	longest time.Duration // since the last State.Delays; 0 without a measurement
}

func (w *stopwatch) step(now time.Duration, durable, end int64) {
	if w.end != 0 && durable >= w.end {
		w.end, w.longest = 0, max(w.longest, now-w.since, 1)
	}
	if w.end == 0 && durable < end {
		w.end, w.since = end, now
	}
}

// Time advances the measurements of Delays. Call it after appends, flushes and followers' reports.
func (s *State) Time(now time.Duration) {
	f := &s.followers
	for i := range f.list {
		if w := &f.list[i]; w.inSync || w.barred {
			w.stopwatch.step(now, w.durable, s.end)
		}
	}
	if len(f.list) > 0 {
		f.own.step(now, s.Own(), s.end)
	}
}

// Delays raises each broker's entry in longest to the longest time that its replica has taken to store
// records since the last call. self is the leader's broker ID.
func (s *State) Delays(self int32, longest map[int32]time.Duration) {
	take := func(broker int32, w *stopwatch) {
		if w.longest > 0 {
			longest[broker], w.longest = max(longest[broker], w.longest), 0
		}
	}
	f := &s.followers
	for i := range f.list {
		if s.durability == Replicated && f.list[i].stopwatch.longest > 0 {
			f.own.longest = 1 // the leader waits for no flush
		}
		take(f.list[i].Broker, &f.list[i].stopwatch)
	}
	take(self, &f.own)
}
