package ensemble

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/engine/ensemble/membership"
)

// logOf is what a node's directory holds of its log.
func (a *inFlight) logOf(id uint64) []byte {
	a.t.Helper()
	files, err := filepath.Glob(filepath.Join(a.dirs[id], "wal", "*"))
	if err != nil || len(files) == 0 {
		a.t.Fatalf("no log of box %d: %v", id, err)
	}
	var all []byte
	for _, f := range files {
		b, err := os.ReadFile(f)
		if err != nil {
			a.t.Fatal(err)
		}
		all = append(all, b...)
	}
	return all
}

func (a *inFlight) cluster(id uint64) Cluster {
	a.t.Helper()
	got := make(chan Cluster, 1)
	a.nodes[id].Cluster(func(c Cluster, _ error) { got <- c })
	a.s.RunFor(time.Second)
	return <-got
}

// unauthenticated checks that a node with data of its own serves nothing, has touched nothing and
// says why.
func (a *inFlight) unauthenticated(id uint64, path string) {
	a.t.Helper()
	b := a.nodes[id]
	if b.Serving() || b.Failed() != nil {
		a.t.Fatalf("a stranger: serving %v, failed: %v", b.Serving(), b.Failed())
	}
	if !bytes.Contains(a.logOf(id), []byte(path)) {
		a.t.Fatalf("the last copy of %s is gone", path)
	}
	if _, err := os.Stat(filepath.Join(a.dirs[id], membership.AsideDir)); err == nil {
		a.t.Fatal("its log was set aside")
	}
	if problem := a.cluster(id).Problem; !strings.Contains(problem, "belongs to cluster") {
		a.t.Fatalf("it does not say what is wrong: %q", problem)
	}
}

// Two of three disks are replaced, and the third node starts late: the two found a new ensemble,
// and what the third holds is the last whole copy of the old one.
func TestAThirdThatComesLateKeepsItsData(t *testing.T) {
	for _, unnamed := range []bool{false, true} {
		t.Run(fmt.Sprint("data without an id: ", unnamed), func(t *testing.T) {
			a := newRequesting(t, 5, 1, 2, 3)
			a.configure = func(c *Config) { c.unnamed = unnamed }
			a.begin(1, 2, 3)
			a.put("/old")
			a.has(1, "/old")
			a.s.RunFor(3 * time.Second)
			a.stop(1, 2, 3)
			a.lose(2)
			a.lose(3)
			a.configure = nil
			a.start(2, 3)
			a.s.RunFor(10 * time.Second)
			a.put("/new")
			a.start(1)
			a.s.RunFor(10 * time.Second)
			for n := range 1100 { // beyond what the nodes compare their trees after
				a.put(fmt.Sprintf("/n%d", n))
			}
			a.s.RunFor(30 * time.Second)
			a.unauthenticated(1, "/old")
			a.has(2, "/n1099")
			a.has(3, "/n1099")
			a.stop(1)
			a.start(1) // once more: it stays what it is
			a.s.RunFor(10 * time.Second)
			a.unauthenticated(1, "/old")
		})
	}
}

// Two clusters with the same numbers: node 3 of the first comes to be reached where node 3 of the
// second was.
func TestANodeOfAnotherClusterIsRefused(t *testing.T) {
	x := newRequesting(t, 5, 1, 2, 3)
	x.begin(1, 2, 3)
	x.put("/x")
	x.has(3, "/x")
	x.s.RunFor(3 * time.Second)
	dir := x.dirs[3]
	x.stop(1, 2, 3)
	y := newRequesting(t, 6, 1, 2, 3)
	y.begin(1, 2, 3)
	y.put("/y")
	y.has(3, "/y")
	y.s.RunFor(3 * time.Second)
	own := y.dirs[3]
	y.stop(3)
	y.dirs[3] = dir
	y.start(3)
	y.s.RunFor(20 * time.Second)
	y.put("/later")
	y.s.RunFor(5 * time.Second)
	y.unauthenticated(3, "/x")
	y.stop(3)
	y.dirs[3] = own
	y.begin(3)
	y.has(3, "/later")
	y.voting(3, 1, 2, 3)
}

// A server is down, and another one's disk is from elsewhere: the last server that is left is no
// stranger, and nobody is told to discard what it holds.
func TestAServerAmongForeignOnesIsNotForeign(t *testing.T) {
	x := newRequesting(t, 5, 1, 2, 3)
	x.begin(1, 2, 3)
	x.put("/x")
	x.has(3, "/x")
	x.s.RunFor(3 * time.Second)
	dir := x.dirs[3]
	x.stop(1, 2, 3)
	y := newRequesting(t, 6, 1, 2, 3)
	y.begin(1, 2, 3)
	y.put("/y")
	y.has(1, "/y")
	y.s.RunFor(3 * time.Second)
	y.stop(3)
	y.dirs[3] = dir
	y.start(3)
	y.s.RunFor(10 * time.Second)
	if problem := y.cluster(3).Problem; !strings.Contains(problem, "rejoin") {
		t.Errorf("the stranger is told %q", problem)
	}
	y.stop(2)
	y.s.RunFor(10 * time.Second)
	problem := y.cluster(1).Problem
	if strings.Contains(problem, "rejoin") || !strings.Contains(problem, "the disk of node 3 belongs to cluster") {
		t.Errorf("the last server of the ensemble is told %q", problem)
	}
	y.begin(2)
	y.serving(1, 2)
	y.s.RunFor(10 * time.Second)
	if failure := y.cluster(3).Problem; !strings.Contains(failure, "rejoin") {
		t.Errorf("the stranger is told %q once the others serve again", failure)
	}
}

// An ensemble that was founded by a build without ids gets one while it runs. A node that was away
// meanwhile, and one that has lost its disk, find back to it.
func TestAnEnsembleGetsItsID(t *testing.T) {
	a := newRequesting(t, 7, 1, 2, 3, 4, 5)
	a.configure = func(c *Config) { c.unnamed = true }
	a.begin(1, 2, 3, 4, 5)
	a.put("/a")
	a.s.RunFor(3 * time.Second)
	if id := a.cluster(1).Ensemble; id != "" {
		t.Fatalf("it has the id %q already", id)
	}
	a.stop(5)
	a.configure = nil
	for id := uint64(1); id <= 4; id++ { // one by one, as an upgrade goes
		a.stop(id)
		a.put(fmt.Sprint("/while-", id))
		a.begin(id)
	}
	a.s.RunFor(3 * time.Second)
	a.put("/b")
	name := a.cluster(1).Ensemble
	if name == "" {
		t.Fatal("it has no id")
	}
	a.begin(5)
	a.has(5, "/b")
	a.stop(2)
	a.lose(2)
	a.begin(2)
	a.has(2, "/b")
	for id := range a.nodes {
		if got := a.cluster(id).Ensemble; got != name {
			t.Errorf("box %d is in ensemble %q, the first in %q", id, got, name)
		}
	}
	a.voting(1, 1, 2, 3, 4, 5)
	a.stop(1, 2, 3, 4, 5) // what they know of it is on their disks
	a.begin(1, 2, 3, 4, 5)
	if got := a.cluster(3).Ensemble; got != name {
		t.Errorf("after a start it is ensemble %q, not %q", got, name)
	}
	if members := a.nodes[1].Status().Voters; len(members) != 5 || slices.Contains(members, 0) {
		t.Errorf("voters %v", members)
	}
}

// A node hears its leader's heartbeats on a connection from before there was an id, and nothing
// else: what would tell it the id is refused because it does not know it.
func TestANodeThatMissedTheIDAsksForIt(t *testing.T) {
	a := newRequesting(t, 8, 1, 2, 3)
	a.configure = func(c *Config) { c.unnamed = true }
	a.begin(1, 2, 3)
	a.put("/a")
	a.s.RunFor(3 * time.Second)
	a.configure = nil
	a.stop(1, 2, 3)
	a.mute = 3
	a.start(1, 2, 3)
	if !a.s.RunUntil(10*time.Second, func() bool { return a.names[3] != "" }) {
		t.Fatalf("it does not learn that this is ensemble %s: %+v", a.names[1], a.nodes[3].Status())
	}
	a.mute = 0
	a.serving(3)
	a.put("/b")
	a.has(3, "/b")
}

// A build that wrote the founding leader's clientPort into the configuration has founded the
// ensemble: the line loses it, and the configuration counts as unchanged.
func TestAStaticClientPortIsTakenBack(t *testing.T) {
	a := newRequesting(t, 9, 1, 2, 3)
	a.configure = func(c *Config) {
		for i := range c.Servers.Servers {
			if s := &c.Servers.Servers[i]; s.ID == 1 {
				s.ClientAddress = ":2181"
			}
		}
	}
	a.begin(1, 2, 3)
	a.put("/a")
	shown := func() string {
		text, _, _ := a.nodes[1].get("/zookeeper/config")
		return text
	}
	if !strings.Contains(shown(), ";0.0.0.0:2181") {
		t.Fatalf("the test shows nothing: %q", shown())
	}
	a.stop(1, 2, 3)
	a.configure = nil
	a.begin(1, 2, 3)
	a.until("the configuration names no client port", func() bool { return a.nodes[1].Serving() && !strings.Contains(shown(), "2181") })
}
