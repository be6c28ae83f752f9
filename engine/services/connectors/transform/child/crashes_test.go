package child

import (
	"testing"
	"time"

	"cairn/engine/base/backoff"
	"cairn/engine/services/connect/ledger"
)

func TestCrashLoopBacksOffAndClears(t *testing.T) {
	var c Crashes
	var now time.Duration
	for i := range 15 {
		retries, _ := c.Add(now, "killed", false)
		now += backoff.Delay(retries) + time.Second
		if recent, looping := c.State(now); retries != i || !recent || looping != (i+1 >= ledger.LoopFailures) {
			t.Fatalf("crash %d gives %d retries (recent: %v, looping: %v)", i, retries, recent, looping)
		}
	}
	if recent, looping := c.State(now + 2*time.Minute); recent || looping {
		t.Error("the loop does not end")
	}
	blamed, _ := c.Add(now, "endless loop", true)
	if later, _ := c.Add(now+time.Hour, "killed", false); blamed != 0 || later != 0 {
		t.Errorf("a blamed record gives %d retries, and a crash after an hour %d", blamed, later)
	}
}
