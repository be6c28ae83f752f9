package card

import "time"

// Model describes how long a card takes for writes and flushes. The zero Model adds no delay.
type Model struct {
	Seek           time.Duration // added to a write that does not continue the previous write
	Flush          time.Duration // time of one cache flush
	BytesPerSecond int64         // write bandwidth; 0 means unlimited
}

// A1 models a card of application performance class A1, which must sustain 500 random writes of
// 4 KiB per second, and sequential writes of 10 MB/s.
var A1 = Model{Seek: 1600 * time.Microsecond, Flush: time.Millisecond, BytesPerSecond: 10e6}

// creditMax limits how much of a late wakeup is recovered by shortening later delays.
const creditMax = 10 * time.Millisecond

// timing computes the delay of each request.
type timing struct {
	model  Model
	next   int64         // position at which a write continues the previous one; -1 after a flush
	credit time.Duration // how much longer than the model the previous requests took
}

// write returns the model's time for a write.
func (t *timing) write(position, size int64) (cost time.Duration) {
	if position != t.next {
		cost = t.model.Seek
	}
	if t.model.BytesPerSecond > 0 {
		cost += time.Duration(size * int64(time.Second) / t.model.BytesPerSecond)
	}
	t.next = position + size
	return cost
}

// flush returns the model's time for a flush. The next write is never sequential.
func (t *timing) flush() time.Duration {
	t.next = -1
	return t.model.Flush
}

// delay waits until cost has passed since begin. A sleep that ends late shortens the following
// ones, so that the mean delay matches the model on a busy machine too.
func (t *timing) delay(begin time.Time, cost time.Duration, now func() time.Time, sleep func(time.Duration)) {
	if cost == 0 {
		return
	}
	due := begin.Add(cost - t.credit)
	at := now()
	for ; at.Before(due); at = now() {
		sleep(due.Sub(at))
	}
	t.credit = min(at.Sub(due), creditMax)
}
