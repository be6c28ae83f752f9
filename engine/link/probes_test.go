package link

import (
	"testing"
	"testing/synctest"
	"time"
)

// A node that has been slow to answer has more time for the next answer, and no more than before
// once it is quick again.
func TestProbesWaitForWhoIsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // no real time passes there
		respond := func(p *probes, stepAfter time.Duration) {
			p.sent()
			time.Sleep(stepAfter)
			p.onResponse()
		}
		p := probes{pace: time.Second} // of the greeting
		if n := p.more(urgentProbe); n != 32 {
			t.Errorf("%d more probes where the greeting took a second", n)
		}
		for range 10 {
			respond(&p, time.Millisecond)
		}
		if n := p.more(urgentProbe); n != 0 {
			t.Errorf("%d more probes where answers take a millisecond", n)
		}
		for range 10 {
			respond(&p, time.Minute)
		}
		if n := p.more(urgentProbe) + silentProbes; n != int(idleMax/urgentProbe) {
			t.Errorf("%d probes in all where answers take a minute", n)
		}
		if n := p.more(time.Hour); n != 0 {
			t.Errorf("%d more probes an hour apart", n)
		}
	})
}
