package server

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestALeavingNodeWaitsForTheHubsCommit(t *testing.T) {
	for _, commitTime := range []time.Duration{time.Second, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			s := New()
			s.Attach(t.Context(), Deps{})
			r := newRoute(s)
			s.route = r
			r.sendWithin = func(f frame, _ time.Duration) bool {
				if f.kind == frameLeaving {
					time.AfterFunc(commitTime, func() { r.deliver(frame{kind: frameClose, id: f.id}) })
				}
				return true
			}
			start := time.Now()
			s.Drain(t.Context())
			if waited, want := time.Since(start), min(commitTime, syncTimeout); waited != want {
				t.Errorf("the node has waited %v for a commit that takes %v, want %v", waited, commitTime, want)
			}
		})
	}
}
