package main

import "testing"

func TestBusy(t *testing.T) {
	before := cpuTicks{1000, 1000}
	for now, want := range map[cpuTicks]bool{before: false, {1075, 1025}: false, {1076, 1024}: true} {
		if got := now.busySince(before); got != want {
			t.Errorf("%+v: got %v, want %v", now, got, want)
		}
	}
}
