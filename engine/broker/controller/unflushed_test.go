package controller

import (
	"testing"
	"time"
)

func TestOnlyPartitionsWithTwoCandidatesAreMarkedUnflushed(t *testing.T) {
	checkScenes(t, func(c *scene) string {
		if !markUnflushed(c.w, c.f, c.t) || c.f.flushing["t"] != c.f.now+flushTime {
			return "no deadline"
		}
		return c.outcome(nil)
	}, map[string]string{"isr=1": "unchanged", "unflushed": "unchanged", "isr=1 elr=2": "1@0 isr[1] elr[2] unflushed"})
}

func TestNewControllerWaitsTheWholeFlushTime(t *testing.T) {
	c := newScene("unflushed")
	o := owner{facts: facts{flushing: flushing{"deleted": 0}}}
	for _, o.now = range []time.Duration{0, flushTime - 1, flushTime, flushTime + 1} {
		o.dirty = map[string]bool{}
		o.planFlushing(c.w.now)
		if done := o.facts.flushing.done(c.t, o.now); done != (o.now >= flushTime) || o.dirty["t"] != (o.now == flushTime) {
			t.Errorf("after %v: done %t, checked %t", o.now, done, o.dirty["t"])
		}
	}
	c.p.Unflushed = false
	o.planFlushing(c.w.now)
	if len(o.facts.flushing) > 0 {
		t.Errorf("topics without marks remain: %v", o.facts.flushing)
	}
}
