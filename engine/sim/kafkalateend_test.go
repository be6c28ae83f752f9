package sim

import (
	"slices"
	"testing"
	"time"
)

// Before KIP-890, all transactions of a producer share an epoch. If the producer retries EndTxn on a
// new connection and the first request arrives later, that request ends the producer's next
// transaction. No broker can tell the difference, so the checks of atomicity exempt exactly the
// transactions during which a node handles such a request.

// abandonedEnd is an EndTxn of the older protocol that got no response.
type abandonedEnd struct {
	of       *transaction
	wire     *wire
	producer int64
	epoch    int16
}

// watchAbandonedEnds runs after each step.
func (x *transactor) watchAbandonedEnds() {
	for _, e := range x.abandoned {
		delivered := len(e.wire.up) == 0 || e.wire.up[0] == nil
		if t := x.now; delivered && t != nil && t != e.of && e.producer == x.producer && e.epoch == x.epoch {
			t.endedLate = true
		}
	}
	x.abandoned = slices.DeleteFunc(x.abandoned, func(e abandonedEnd) bool { return e.wire.serverGone })
}

// The same delays break transactions of the older protocol, and none of the current one.
func TestADelayedEndTxn(t *testing.T) {
	skipIfShort(t)
	w := simulate(t, config{seed: 1, seconds: 30, brokers: true, calm: true, delayedEnds: true})
	w.report(t)
	broken := 0
	for _, x := range w.kafka.sorted() {
		if w.kafka.notAtomic(x) != "" {
			broken++
		}
	}
	if broken == 0 {
		t.Error("no delayed EndTxn has broken a transaction: remove the exemption, and the limit in the manual")
	}
}

// delayEnd holds back some of the EndTxn requests that were just sent, and makes the producer retry.
func (x *transactor) delayEnd(c *kafkaConn) {
	if r := x.w.rand(); x.w.cfg.delayedEnds && c != nil && r.IntN(3) == 0 {
		c.wire.stalled = true
		c.drop("the request is delayed")
		x.w.sched.After(time.Duration(r.Int64N(int64(time.Second))), "wire", func() { c.wire.stalled = false })
	}
}
