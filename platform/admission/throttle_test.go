package admission

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"cairn/platform/sockio"
)

func TestOnlyAbandonedLoginsThrottleAListener(t *testing.T) {
	for _, impatient := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			q := oneCPU().Queue(t.Context(), 1000)
			for i := range 10 * queueMin {
				l, _ := connect(t, q)
				l.entry.gone = func() bool { return impatient && i%2 == 0 }
				async(func() error { return l.Do(func() { time.Sleep(200 * time.Millisecond) }) })
			}
			time.Sleep(3 * overloadWait)
			var backlog atomic.Int64
			q.throttle(func(n int) error { backlog.Store(int64(n)); return nil })
			got := []bool{q.budget.Status().Waiting <= queueMin, backlog.Load() == queueMin/backlogShare}
			time.Sleep(time.Hour)
			if got = append(got, backlog.Load() == sockio.BacklogDefault); slices.Contains(got, !impatient) {
				t.Errorf("impatient clients: %v; waited, shortened the backlog, restored it: %v", impatient, got)
			}
		})
	}
}

func TestAThrottledQueueFollowsTheRateOfLogins(t *testing.T) {
	var th throttle
	var now time.Duration
	for _, rate := range []int{2000, 25, 300} {
		for range 30 * rate {
			now += time.Second / time.Duration(rate)
			th.countStart(now)
		}
		if got, want := th.queueMax(), rate*int(queueTime/time.Second); got < want*9/10 || got > want*11/10 {
			t.Errorf("%d logins per second: a queue of %d, want %d", rate, got, want)
		}
	}
}
