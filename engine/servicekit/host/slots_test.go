package host

import (
	"errors"
	"testing"
)

func TestSpareSlotsLeaveTwoForOtherStreams(t *testing.T) {
	s, client := newSlots(4), holder{user: "a"}
	if _, err := s.takeSpare(client); err != nil {
		t.Fatal(err)
	}
	if _, err := s.takeSpare(client); !errors.Is(err, ErrBusy) {
		t.Fatalf("a second spare slot: %v", err)
	}
	for range 2 {
		if _, err := s.take(t.Context(), client, 0); err != nil {
			t.Fatal(err)
		}
	}
}
