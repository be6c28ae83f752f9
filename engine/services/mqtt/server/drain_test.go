package server

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestALeavingNodeWaitsForTheHubsCommit(t *testing.T) {
	const timeout = 2 * time.Second
	for _, commitTime := range []time.Duration{time.Second, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			r := newRoute(&Server{ctx: t.Context()})
			r.sendWithin = func(f frame, _ time.Duration) bool {
				if f.kind == frameLeaving {
					time.AfterFunc(commitTime, func() { r.deliver(frame{kind: frameClose, id: f.id}) })
				}
				return true
			}
			start := time.Now()
			r.leave(timeout)
			if waited, want := time.Since(start), min(commitTime, timeout); waited != want {
				t.Errorf("the node has waited %v for a commit that takes %v, want %v", waited, commitTime, want)
			}
		})
	}
}
