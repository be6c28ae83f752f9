package agreement

import "testing"

func TestOnlyAVerifiedTimeHasCertainlyPassed(t *testing.T) {
	var h History
	want := func(when string, now, last int64) {
		t.Helper()
		if got := h.LastVerified(now); got != last {
			t.Errorf("%s: got %d, want %d", when, got, last)
		}
	}
	h.move(0, 100*day, verdict{trust: Unconfirmed}, Unconfirmed)
	want("with one clock", 100*day, 0)
	h.move(101*day, 101*day, verdict{trust: Verified}, Verified)
	want("while synchronised", 102*day, 102*day)
	h.Paused = true
	h.move(103*day, 900*day, verdict{trust: Unconfirmed}, Verified)
	want("after a restart with a clock that is ahead", 901*day, 103*day)
}
