package uplink

import (
	"cmp"
	"time"

	"cairn/engine/base/limits"
)

const (
	// requestTime is how long a request should take on the link. A longer one uses the link better, and
	// a shorter one loses less when the link breaks.
	requestTime       = 10 * time.Second
	requestBytesMin   = 4 << 10
	requestBytesFirst = 256 << 10
	// requestBytesMax leaves room for the request's own fields.
	requestBytesMax = limits.UplinkRequestBytesMax - 1000
)

// resize returns the next request size, after a round whose requests had this many bytes each.
func resize(size, sent int, took time.Duration) int {
	fitting := int(min(float64(sent)*float64(requestTime)/float64(max(took, time.Millisecond)), requestBytesMax))
	switch {
	case took > requestTime && sent >= size/16:
		size = min(size, fitting)
	case sent >= size/2: // a small request says little about the link
		size = min(max(size, fitting), 4*size)
	}
	return min(max(size, requestBytesMin), requestBytesMax)
}

// ceiling keeps requests below a size that has failed without a reason. The cause may pass, so the
// ceiling rises again, but more slowly each time that this was in vain. The zero value has no effect.
type ceiling struct {
	bytes int
	// passed counts the successful rounds since the last change, and needed those for the next rise.
	passed, needed int
}

func (c *ceiling) limit(size int) int { return min(size, cmp.Or(c.bytes, size)) }

func (c *ceiling) lower(failed int) {
	const roundsMin, roundsMax = 8, 1024
	if c.passed > 0 || c.needed == 0 {
		c.needed = min(max(2*c.needed, roundsMin), roundsMax)
	}
	c.bytes, c.passed = c.limit(max(failed/2, requestBytesMin)), 0
}

func (c *ceiling) succeeded() {
	if c.passed++; c.passed > c.needed {
		c.bytes, c.passed = 2*c.bytes, 1
	}
	if c.bytes > 2*requestBytesMax {
		*c = ceiling{}
	}
}

// trend measures how fast a total grows, over the last five to ten minutes.
type trend struct{ old, recent, last point }

type point struct {
	at    time.Time
	total int64
}

func (t *trend) observe(at time.Time, total int64) {
	const span = 5 * time.Minute
	t.last = point{at, total}
	switch {
	case t.old.at.IsZero():
		t.old, t.recent = t.last, t.last
	case at.Sub(t.recent.at) >= span:
		t.old, t.recent = t.recent, t.last
	}
}

// perSecond returns 0 until the observations span a second.
func (t *trend) perSecond() float64 {
	if d := t.last.at.Sub(t.old.at); d >= time.Second {
		return max(float64(t.last.total-t.old.total)/d.Seconds(), 0)
	}
	return 0
}

// secondsFor returns how long an amount lasts at a rate, or nil if that is unknown or forever.
func secondsFor(amount int64, perSecond float64) *int64 {
	const century = 100 * 365 * 24 * 3600
	if amount < 0 || perSecond <= 0 || float64(amount)/perSecond > century {
		return nil
	}
	return new(int64(float64(amount)/perSecond + 0.5))
}
