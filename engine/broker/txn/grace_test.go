package txn

import "testing"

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
