package metastore

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"cairn/engine/ensemble"
	"cairn/engine/kafka/retry"
)

func TestGateWaitsOnlyForElections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var elected time.Time
		applied := uint64(1)
		g := NewGate(func() ensemble.Status {
			return ensemble.Status{Serving: !time.Now().Before(elected), Leader: 1, Applied: applied}
		})
		admit := func(what string, want time.Duration) {
			t.Helper()
			began := time.Now()
			g.Admit(t.Context())
			if got := time.Since(began); got != want {
				t.Errorf("%s: the request waited %v, want %v", what, got, want)
			}
		}
		admit("with a leader", 0)
		elected = time.Now().Add(time.Second)
		admit("during an election", time.Second)
		elected = time.Now().Add(time.Hour)
		admit("at the start of an outage", retry.Window)
		admit("later in that outage", 0)
		applied++
		admit("in the next outage", retry.Window)
	})
}

func TestOnlyRefusedWritesAreRepeated(t *testing.T) {
	for first, want := range map[error]int{ensemble.ErrNoQuorum: 2, errors.Join(ensemble.ErrUncertain, ensemble.ErrNotLeader): 1, ensemble.ErrTreeFull: 1} {
		synctest.Test(t, func(t *testing.T) {
			writes := 0
			g := NewGate(func() ensemble.Status { return ensemble.Status{Serving: writes != 1, Leader: 1} })
			err := outlastElection(g.Admit(t.Context()), func() error {
				if writes++; writes == 1 {
					return first
				}
				return nil
			})
			if writes != want || (err == nil) != (want == 2) {
				t.Errorf("%v: %d writes, error %v", first, writes, err)
			}
		})
	}
}
