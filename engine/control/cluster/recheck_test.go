package cluster

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestRecheck(t *testing.T) {
	for name, c := range map[string]struct{ passesAfter, timeout, want time.Duration }{
		"online":            {0, time.Minute, 0},
		"slow":              {2 * time.Second, time.Minute, 2 * time.Second},
		"offline":           {time.Hour, time.Minute, RecheckTime},
		"the request ends":  {time.Hour, time.Second, time.Second},
		"the request ended": {time.Hour, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
			defer cancel()
			start, calls := time.Now(), 0
			Recheck(ctx, func() bool { calls++; return time.Since(start) >= c.passesAfter })
			if took := time.Since(start); took != c.want || calls == 0 {
				t.Errorf("%s: %d calls in %v, want %v", name, calls, took, c.want)
			}
		})
	}
}
