package ensemble

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/cryptotest"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/ensemble/jute"
	"cairn/platform/vfs/smalldisk"
)

// A leader whose log has no room can apply nothing, though the others have every record. It leaves
// the lead, and then its clients, to them.
func TestALeaderWithoutSpaceLetsAnotherLead(t *testing.T) {
	smalldisk.Run(t, 4<<20, func(dir string) {
		cryptotest.SetGlobalRandom(t, 7)
		net := newNetwork(scheduler(5), 1, 2, 3)
		net.limits = limits.Derive(0).ZooKeeper
		net.limits.BallastBytes, net.limits.ProposalsMax = 0, 100
		for id := uint64(1); id <= 3; id++ {
			at := filepath.Join(dir, "ensemble")
			if id > 1 {
				at = tempDir(t)
			}
			net.nodes[id] = net.open(t, id, at)
		}
		full := net.nodes[1]
		for i := 0; net.leader(t) != full; i++ {
			if i == 50 {
				t.Fatal("the box with the small disk never leads")
			}
			net.leader(t).Resign(func() {})
			net.s.RunFor(2 * time.Second)
		}
		stuff(t, filepath.Join(dir, "others"))
		for i := 0; !full.logWaits.Load(); i++ {
			if i == 100 {
				t.Fatal("the log always finds room: the test shows nothing")
			}
			full.Propose(Write{Entry: op(0, create(fmt.Sprint("/n", i), strings.Repeat("x", 4<<10), jute.Persistent))}, func(Applied, error) {})
			net.s.RunFor(20 * time.Millisecond)
		}
		for i := range 2 * net.limits.ProposalsMax { // more than the leader would hold
			if took := net.resumed(t, net.nodes[2], fmt.Sprint("/small", i)); took > 3*time.Second {
				t.Fatalf("write %d was acknowledged after %v", i, took)
			}
		}
		if !net.s.RunUntil(time.Minute, func() bool { return !full.Serving() }) {
			t.Error("clients of the full box are kept from what the others have")
		}
		if err := os.Remove(filepath.Join(dir, "others")); err != nil {
			t.Fatal(err)
		}
		if !net.s.RunUntil(10*time.Second, full.Serving) {
			t.Fatalf("with room again the box does not catch up: %+v", full.Status())
		}
		if _, _, ok := full.get("/small1"); !ok {
			t.Error("it serves, and lacks what was written meanwhile")
		}
		for _, b := range net.nodes {
			b.close()
		}
	})
}
