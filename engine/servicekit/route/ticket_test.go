package route

import (
	"strconv"
	"testing"
	"time"

	"cairn/engine/base/limits"
)

func TestTicketsExpireAndAreBounded(t *testing.T) {
	var s tickets
	if s.take(s.add(&ticket{}), limits.APITicketAgeMax+time.Second) != nil {
		t.Error("an expired ticket works")
	}
	other, first, last := s.add(&ticket{user: "other"}), s.add(&ticket{}), ""
	for range limits.APITicketsMax {
		last = s.add(&ticket{})
	}
	if s.take(first, 0) != nil || s.take(last, 0) == nil || s.take(other, 0) == nil {
		t.Error("a caller's tickets must replace that caller's oldest ones, and no others")
	}
	for i := range 2 * limits.APITicketsMax {
		s.add(&ticket{user: strconv.Itoa(i)})
	}
	if len(s.unused) != limits.APITicketsMax {
		t.Errorf("%d tickets", len(s.unused))
	}
}
