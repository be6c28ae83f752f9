package compact

import (
	"testing"
	"time"

	"cairn/engine/kafka/batch"
)

func TestAnUnconfirmedStepPurgesNoTombstone(t *testing.T) {
	r := mustRig(t)
	r.must(del("a"))
	r.roll()
	r.mustClean()
	batches, err := r.log.View().Batches(0)
	if err != nil {
		t.Fatal(err)
	}
	defer batches.Close()
	var h *batch.Header
	if h, _, err = batches.Next(); err != nil || h == nil {
		t.Fatal(h, err)
	}
	step := 2 * r.set.DeleteRetention.Milliseconds()
	for graceMs, want := range map[int64]bool{step: false, 0: true} {
		after := rules{now: Time{r.clk.Now().UnixMilli() + step, true}, graceMs: graceMs}
		if got := after.purge(h, 0); got != want {
			t.Errorf("with a grace of %d ms, purged is %v", graceMs, got)
		}
	}
}

func TestAHorizonFromTheFutureCountsFromTheStepBack(t *testing.T) {
	const corrected, keep, by = 5000, 1000, 1_000_000
	for passed, want := range map[int64]bool{keep: false, keep + 1: true} {
		r := rules{now: Time{corrected + passed, true}, horizon: corrected + passed + keep}
		r.age = func(int64) time.Duration { return time.Duration(passed) * time.Millisecond }
		if got := r.passed(corrected + by + keep); got != want || r.passed(r.horizon) {
			t.Errorf("after %d ms, the horizon has passed: %v", passed, got)
		}
	}
}
