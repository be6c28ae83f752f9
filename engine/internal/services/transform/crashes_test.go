package transform

import (
	"testing"
	"time"

	"cairn/engine/internal/services/connect/ledger"
	"cairn/engine/internal/services/connect/task"
)

func TestCrashLoopBacksOffAndClears(t *testing.T) {
	var c crashes
	var now time.Duration
	for i := range 15 {
		retries, _ := c.add(now, "killed", false)
		now += task.Backoff(retries) + time.Second
		if f := c.findings(now); retries != i || len(f) != 1 || f[0].Bad != (i+1 >= ledger.LoopFailures) {
			t.Fatalf("crash %d gives %d retries and %v", i, retries, f)
		}
	}
	if f := c.findings(now + 2*time.Minute); len(f) > 0 {
		t.Errorf("the loop has ended, but the findings are %v", f)
	}
	blamed, _ := c.add(now, "endless loop", true)
	if later, _ := c.add(now+time.Hour, "killed", false); blamed != 0 || later != 0 {
		t.Errorf("a blamed record gives %d retries, and a crash after an hour %d", blamed, later)
	}
}
