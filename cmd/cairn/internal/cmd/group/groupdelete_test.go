package group

import "testing"

func TestIdleSummaryCountsGroupsThatWereNotDeleted(t *testing.T) {
	if got, want := idleSummary(3, 1, false), "Deleted 1 of 3 idle groups."; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
