package compact

import (
	"testing"

	"cairn/engine/broker/batch"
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
