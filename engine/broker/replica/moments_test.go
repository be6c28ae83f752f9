package replica

import (
	"testing"
	"time"
)

// Whoever asks why an append with acks=all was late is told when this node had taken it up and
// flushed it, and when the followers had it.
func TestAnAppendTellsWhenItWasTakenKeptAndAnswered(t *testing.T) {
	c := newTrio(t, 1)
	defer c.end()
	c.report(c.nodes[c.leader])
	c.sched.RunFor(time.Millisecond)
	began := c.sched.Clock().Now().Mono
	c.produce()
	c.sched.RunFor(50 * time.Millisecond)
	a := c.sent[0]
	if a.Taken < began || a.Kept < a.Taken || a.Kept > began+50*time.Millisecond || a.responded != 0 {
		t.Fatalf("before the followers have it: taken at %v, kept at %v, answered %d times; sent at %v", a.Taken, a.Kept, a.responded, began)
	}
	kept := a.Kept
	c.settle()
	if a.responded != 1 || a.Kept != kept || a.Responded < began+50*time.Millisecond {
		t.Fatalf("after it: kept at %v, which was %v, answered at %v", a.Kept, kept, a.Responded)
	}
}
