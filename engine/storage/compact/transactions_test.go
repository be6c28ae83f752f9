package compact

import (
	"fmt"
	"testing"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/seglog"
)

// A pass holds the aborts of one window at a time, and finds the transactions that span many.
func TestAbortsAreLoadedByWindow(t *testing.T) {
	r := mustRig(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	cfg := testConfig()
	cfg.SegmentBytes, r.set.SegmentBytes = 100<<10, 100<<10
	must(r.log.SetConfig(cfg))
	must(r.append(options{producer: 1, transactional: true}, put("a", "aborted")))
	must(r.append(options{producer: 2, transactional: true}, put("b", "committed")))
	for i := range abortWindow {
		must(r.append(options{producer: 3, transactional: true}, put("c", fmt.Sprint(i))))
		must(r.mark(3, i == abortWindow-9))
	}
	must(r.mark(1, false))
	must(r.mark(2, true))
	r.roll()

	v := r.log.View()
	txns := newTransactions(v)
	must(v.Scan(0, v.EndOffset(), func(h *batch.Header, _ []byte) error {
		err := txns.load(h)
		if n := len(txns.window[3]); n > abortWindow/2+1 {
			t.Fatalf("%d rows in memory at offset %d", n, h.BaseOffset)
		}
		return err
	}))

	r.mustClean()
	r.want(fmt.Sprintf("b=committed@1 c=%d@%d", abortWindow-9, 2*(abortWindow-8)))
	rows := 0
	must(r.log.View().EachAborted(0, r.end(), func(seglog.AbortedTxn) bool { rows++; return true }))
	if hidden := read(t, r.log.View(), 0).hidden; len(hidden) != 0 || rows != abortWindow {
		t.Errorf("%d aborted records and %d rows are left", len(hidden), rows)
	}
}
