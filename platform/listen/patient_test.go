package listen

import (
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// burst admits 100 clients that log in after a delay, with space for 10. It returns how many have
// succeeded, and for how long the listener has paused.
func burst(t *testing.T, delay time.Duration) (_ int32, paused time.Duration) {
	var known atomic.Int32
	synctest.Test(t, func(*testing.T) {
		d := New(Config{Slots: &Slots{UnauthenticatedMax: 10}, QueueBursts: true, Log: slog.New(slog.DiscardHandler)}, func(g *Conn) {
			if <-time.After(delay); g.Known() {
				known.Add(1)
			}
		})
		began := time.Now()
		for range 100 {
			d.awaitSpace()
			c, _ := net.Pipe()
			d.Admit(c)
		}
		paused = time.Since(began)
		d.Wait()
		d.Close()
	})
	return known.Load(), paused
}

func TestAPatientListenerWaitsForABurstButNotForAFlood(t *testing.T) {
	if known, _ := burst(t, time.Second); known != 100 {
		t.Errorf("%d of 100 clients have logged in", known)
	}
	if _, paused := burst(t, time.Hour); paused > firstMessageTime {
		t.Errorf("silent peers have paused the listener for %v", paused)
	}
}
