package observe

import (
	"fmt"
	"testing"
	"time"
)

// A flood is told by its first, tenth, hundredth … event and once a minute, whatever its rate.
func TestLogLimiter(t *testing.T) {
	var s LogLimiter
	now := time.Hour
	logged := []int64{}
	for range 5000 {
		if n, due := s.Due("refused", now); due {
			logged = append(logged, n)
		}
	}
	now += time.Minute
	if n, due := s.Due("refused", now); due {
		logged = append(logged, n)
	}
	if got, want := fmt.Sprint(logged), "[1 10 100 1000 5001]"; got != want {
		t.Errorf("said at %s, want %s", got, want)
	}
	if n, due := s.Due("other", now); !due || n != 1 {
		t.Errorf("another kind: %d, %v", n, due)
	}
}

// Kinds that strangers make up take no memory without end.
func TestLogLimiterIsBounded(t *testing.T) {
	var s LogLimiter
	lines := 0
	for i := range 100_000 {
		if _, due := s.Due(fmt.Sprint(i), time.Hour); due {
			lines++
		}
	}
	if len(s.kinds) > kindsMax+1 || lines > kindsMax+6 {
		t.Errorf("%d kinds, %d lines", len(s.kinds), lines)
	}
}
