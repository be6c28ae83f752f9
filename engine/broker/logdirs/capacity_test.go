package logdirs

import "testing"

func TestTheReportedCapacityIsSteady(t *testing.T) {
	var c steadyCapacity
	want := func(reported int64, times int, measured ...int64) {
		t.Helper()
		for range times {
			for _, capacity := range measured {
				c.observe(capacity)
			}
		}
		if got := c.reported.Load(); got != reported {
			t.Fatalf("%d is reported after %v, want %d", got, measured, reported)
		}
	}
	want(1000, 100, 1000, 800, 1200, 10)
	want(10, 1, 10, 10)
	want(10, 100, 1000, 1000, 1000, 10)
	want(1000, capacityRisesAfter, 1000)
}
