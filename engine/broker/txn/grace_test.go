package txn

import (
	"testing"

	"cairn/platform/clock"
)

func TestAnUnconfirmedStepExpiresNoID(t *testing.T) {
	c := newCoordinator(usual)
	c.start("evicted")
	c.evict(1 << 30)
	c.start("in memory")
	step := 2 * usual.Expiration.Milliseconds()
	c.now.Wall += step
	for _, want := range []struct {
		graceMs int64
		ids     int
	}{{step, 2}, {0, 0}} {
		c.now.GraceMs = want.graceMs
		c.Expire(c.now)
		c.settle()
		for scan := c.read(); scan != nil; scan = c.read() {
			c.EndScan(c.now, scan)
			c.settle()
		}
		if c.restart(); c.Len() != want.ids {
			t.Fatalf("with a grace of %d ms, %d ids are left, want %d", want.graceMs, c.Len(), want.ids)
		}
	}
}

func TestAnIDFromTheFutureAgesFromTheStepBack(t *testing.T) {
	c, keep := newCoordinator(usual), usual.Expiration.Milliseconds()
	corrected := c.now.Wall
	c.now.Wall += 10 * keep
	c.start("future")
	c.now.Basis = &clock.Basis{Known: true, Steps: []clock.Step{{From: clock.Always, End: corrected, By: corrected - c.now.Wall}}}
	for late, want := range []int{1, 0} {
		c.now.Wall = corrected + keep + int64(late)
		c.Expire(c.now)
		c.settle()
		if c.Len() != want {
			t.Fatalf("%d ids are left, want %d", c.Len(), want)
		}
	}
}
