package heap

import (
	"runtime"
	"runtime/debug"
	"testing"
	"time"
)

func TestEarlyCollectsOnlyMuchGarbageOfASmallHeap(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	for _, c := range []struct {
		live, garbage int
		last          time.Time
		want          bool
	}{
		{garbage: 2 * earlyGarbage, want: true},
		{},
		{garbage: 2 * earlyGarbage, live: 2 * earlyLiveMax},
		{garbage: 2 * earlyGarbage, last: time.Now().Add(time.Hour)},
	} {
		kept := make([]byte, c.live)
		runtime.GC()
		runtime.KeepAlive(make([]byte, c.garbage))
		e := Early{last: c.last}
		if got := e.Collect(); got != c.want {
			t.Errorf("%+v: collected: %v", c, got)
		}
		runtime.KeepAlive(kept)
	}
}
