package txn

import (
	"testing"

	"cairn/engine/base/limits"
)

func TestATransformDefersItsCompletion(t *testing.T) {
	const id = limits.TransformPrefix + "-clean"
	committed := func(t *testing.T) (c *coordinator, producer Response, records int) {
		c = newCoordinator(usual)
		producer = c.start(id)
		c.join(id, producer, BumpsEpoch, 0)
		producer = c.finish(id, producer, BumpsEpoch, true)
		records = len(c.log)
		if c.mark(); len(c.log) != records || c.Open() != 0 || c.evictable(c.Transactions.ids[id]) {
			t.Fatalf("%d new records and %d open transactions, want none, and an id that stays in memory", len(c.log)-records, c.Open())
		}
		return c, producer, records
	}
	t.Run("until its next transaction", func(t *testing.T) {
		c, producer, records := committed(t)
		batch := c.batch
		if a := c.join(id, producer, BumpsEpoch, 0); a.Err != nil || len(c.log) != records+2 || c.batch != batch+1 {
			t.Errorf("%d records in %d batches, want 2 in 1; error %v", len(c.log)-records, c.batch-batch, a.Err)
		}
		if c.restart(); len(c.orders) != 0 || c.Open() != 1 {
			t.Errorf("the next coordinator sends %v into the open transaction", c.orders)
		}
	})
	t.Run("without delaying another id", func(t *testing.T) {
		c, _, records := committed(t)
		if c.start("other"); len(c.log) != records+2 {
			t.Errorf("%d records, want 2", len(c.log)-records)
		}
	})
	t.Run("for a limited time", func(t *testing.T) {
		c, _, records := committed(t)
		c.now.Mono = c.Tick(c.now)
		wake := c.Tick(c.now)
		if c.settle(); wake != 0 || len(c.log) != records+1 || !c.evictable(c.Transactions.ids[id]) {
			t.Errorf("%d records and a deadline of %v, want 1, none, and an id that can be evicted", len(c.log)-records, wake)
		}
	})
	t.Run("and survives its loss", func(t *testing.T) {
		c, producer, _ := committed(t)
		if c.restart(); len(c.orders) != 1 || !c.orders[0].Commit || c.join(id, producer, BumpsEpoch, 0).Err == nil {
			t.Fatalf("the next coordinator must first repeat the commit marker, and sends %v", c.orders)
		}
		c.mark()
		if a := c.join(id, producer, BumpsEpoch, 0); a.Err != nil {
			t.Error(a.Err)
		}
	})
}
