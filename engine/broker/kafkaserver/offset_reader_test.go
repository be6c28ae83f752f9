package kafkaserver

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A coordinator that may have been replaced returns no offsets: its successor may have acknowledged
// later ones.
func TestOffsetFetchConfirmsTheCoordinator(t *testing.T) {
	var cutOff, failing, replaced atomic.Bool
	var barriers atomic.Int32
	var g *groupRig
	g = newGroupRig(t, func(cfg *rigConfig) {
		cfg.deps.Serving = func() bool { return !cutOff.Load() }
		cfg.deps.Recent = func(done func(error)) {
			barriers.Add(1)
			if failing.Load() {
				done(errors.New("no read index"))
				return
			}
			if replaced.Load() { // the node learns of it only by catching up
				g.deposed.Store(true)
			}
			done(nil)
		}
	})
	g.lead()
	c := g.dial()
	check := func(when string, want int16) {
		t.Helper()
		req := kmsg.NewPtrOffsetFetchRequest()
		req.Group, req.Groups = "g", []kmsg.OffsetFetchRequestGroup{{Group: "g"}, {Group: "h"}}
		if code := query(c, 7, req, kmsg.NewPtrOffsetFetchResponse()).ErrorCode; code != want {
			t.Errorf("%s, version 7: code %d, want %d", when, code, want)
		}
		before := barriers.Load()
		groups := query(c, 8, req, kmsg.NewPtrOffsetFetchResponse()).Groups
		if len(groups) != 2 || groups[0].ErrorCode != want || groups[1].ErrorCode != want {
			t.Errorf("%s, version 8: %+v, want code %d", when, groups, want)
		}
		if n := barriers.Load() - before; n > 1 {
			t.Errorf("%s: %d read indexes for one request", when, n)
		}
	}
	for when, fault := range map[string]*atomic.Bool{"without a quorum": &cutOff, "without a read index": &failing, "replaced": &replaced} {
		check("before "+when, 0)
		fault.Store(true)
		check(when, kerr.NotCoordinator.Code)
		fault.Store(false)
		g.deposed.Store(false)
	}
}
