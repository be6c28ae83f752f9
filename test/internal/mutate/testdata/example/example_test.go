package example

import "testing"

func TestExpired(t *testing.T) {
	if expired(6, 5, false) || !expired(7, 5, false) {
		t.Fail()
	}
}

func TestSave(t *testing.T) {
	written := false
	if save(func() { written = true }, func() error { return nil }) != nil || !written {
		t.Fail()
	}
}
