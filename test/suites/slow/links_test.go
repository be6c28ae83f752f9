//go:build slow

package slow

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"cairn/test/harness"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	resumeMax = 30 * time.Second
	// stableFor is how long writes must keep working. It covers replica.lag.time.max.ms.
	stableFor = 35 * time.Second

	// The packets that a rule drops.
	largePackets = "meta length > 1400"
	allPackets   = ""
)

// nodeGroups runs node N with the group ID 7000+N, by which nftables tells its connections apart.
var nodeGroups = []string{"sh", "-c",
	`for a; do case $a in CAIRN_BOX=*) id=${a#*=} ;; esac; done; exec setpriv --regid $((7000+id)) --clear-groups "$@"`, "sh"}

func TestAFaultyLinkCausesAHandover(t *testing.T) {
	// Nodes are named by role: 0 is the raft leader, 1 and 2 are the followers.
	type direction [2]int
	from := func(n int) []direction { return []direction{{n, (n + 1) % 3}, {n, (n + 2) % 3}} }
	to := func(n int) []direction { return []direction{{(n + 1) % 3, n}, {(n + 2) % 3, n}} }
	for name, c := range map[string]struct {
		directions []direction
		packets    string
		faulty     int  // -1 if either end may be blamed
		dialsOnly  bool // connections in the other direction work
		restart    bool
	}{
		"large from the leader":            {directions: from(0), packets: largePackets},
		"large to the leader":              {directions: to(0), packets: largePackets},
		"large from a follower":            {directions: from(1), packets: largePackets, faulty: 1},
		"large to a follower":              {directions: to(1), packets: largePackets, faulty: 1},
		"large both ways, after a restart": {directions: append(from(0), to(0)...), packets: largePackets, restart: true},
		"large on one link":                {directions: []direction{{0, 1}}, packets: largePackets, faulty: -1},
		"all between the followers":        {directions: []direction{{1, 2}}, packets: allPackets, faulty: -1},
		"all on one link of the leader":    {directions: []direction{{1, 0}}, packets: allPackets, faulty: -1},
		"a follower accepts no connection": {directions: to(1), packets: allPackets, faulty: 1, dialsOnly: true},
		"the leader opens no connection":   {directions: from(0), packets: allPackets, dialsOnly: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startLinkSite(t)
			leader := s.raftLeader()
			roles := []*harness.Node{leader, s.other(leader), s.other(s.other(leader))}
			began := time.Now()
			for _, d := range c.directions {
				s.drop(roles[d[0]], roles[d[1]], c.packets, c.dialsOnly)
			}
			if c.restart {
				s.Kill()
				began = time.Now()
				for _, n := range s.Nodes {
					harness.Must(t, n.Spawn())
				}
			}
			a, b := c.directions[0][0], c.directions[0][1]
			faulty, healthy := roles[max(c.faulty, 0)], roles[3-a-b]
			s.awaitLargeWrites()
			t.Logf("the first large writes took %v", time.Since(began))
			subject := s.awaitLinkFinding(healthy, c.faulty < 0, faulty)
			s.awaitLargeWrites()
			s.awaitProgress()
			took := time.Since(began)
			if t.Logf("%s: everything works %v after the fault", subject, took); took > resumeMax {
				t.Errorf("the limit is %v", resumeMax)
			}
			for end := time.Now().Add(stableFor); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
				if err := s.writeLarge(); err != nil {
					t.Fatalf("writes have stopped again: %v", err)
				}
			}
			for _, n := range s.Nodes {
				_, err := n.Get("/readyz")
				if blamed := strings.HasPrefix(subject+"/", fmt.Sprintf("node/%d/", n.ID)); blamed == (err == nil) {
					t.Errorf("/readyz of node %d: %v", n.ID, err)
				}
			}
			s.nft("flush chain inet %s in", s.table)
			s.awaitHealthy()
			harness.Eventually(t, "the end of the finding", func() error {
				found, err := s.badFindings(healthy)
				return cmp.Or(err, harness.Expect(len(found) == 0, "%v", found))
			})
			s.verify()
		})
	}
}

func TestAnIdleClusterFindsABlackHole(t *testing.T) {
	t.Parallel()
	s := newLinkSite(t)
	s.drop(s.Nodes[0], s.Nodes[1], largePackets, false)
	s.drop(s.Nodes[0], s.Nodes[2], largePackets, false)
	s.awaitLinkFinding(s.Nodes[1], false, s.Nodes[0])
}

func TestALossyLinkAndAPausedNodeMoveNothing(t *testing.T) {
	t.Parallel()
	s := startLinkSite(t)
	leader := s.raftLeader()
	s.drop(leader, s.other(leader), largePackets+" numgen inc mod 10 0", false)
	s.pause(s.other(s.other(leader)), 15*time.Second)
	for end := time.Now().Add(stableFor); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
		s.awaitLargeWrites()
	}
	for _, n := range s.Nodes {
		for _, line := range []string{"a link between nodes is faulty", "nothing commits", "giving up"} {
			if stallLogged(n, line) == nil {
				t.Errorf("node %d has logged %q", n.ID, line)
			}
		}
	}
}

// linkSite is a stallSite whose links drop packets.
type linkSite struct {
	*stallSite
	table string
	ports map[int]string // of each node's listener for other nodes
}

func newLinkSite(t *testing.T) *linkSite {
	s := &linkSite{stallSite: &stallSite{Cluster: harness.StartCluster(t, harness.Config{Nodes: 3, Prefix: nodeGroups}), t: t}, ports: map[int]string{}}
	s.awaitHealthy()
	var cluster struct {
		Members []struct {
			Server int
			Peer   string
		}
	}
	b, err := s.Any().Get("/cluster")
	harness.Must(t, err, json.Unmarshal(b, &cluster))
	for _, m := range cluster.Members {
		_, s.ports[m.Server], err = net.SplitHostPort(m.Peer)
		harness.Must(t, err)
	}
	// The mark of a connection is the ID of the node that has opened it.
	s.table = "links" + s.ports[1]
	s.nft("table inet %s { chain in { type filter hook input priority 0; }; chain out { type filter hook output priority 0; }; }", s.table)
	for _, n := range s.Nodes {
		for _, port := range s.ports {
			s.nft("add rule inet %s out meta skgid %d tcp dport %s ct mark set %d", s.table, 7000+n.ID, port, n.ID)
		}
	}
	t.Cleanup(func() { s.nft("delete table inet %s", s.table) })
	return s
}

// startLinkSite is like newLinkSite, with a load.
func startLinkSite(t *testing.T) *linkSite {
	s := newLinkSite(t)
	s.acked, s.client = map[string]*atomic.Int64{}, s.Kafka(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	s.startLoad(nil)
	s.CLI("topic", "create", "large", "--partitions", "3", "--replicas", "3")
	_, err := s.zk.Create("/large", nil, 0, zk.WorldACL(zk.PermAll))
	harness.Must(t, err)
	s.awaitLargeWrites()
	s.awaitHealthy()
	return s
}

func (s *linkSite) nft(format string, args ...any) {
	s.t.Helper()
	_, err := harness.Run(exec.Command("nft", "-f", "-"), fmt.Sprintf(format+"\n", args...))
	harness.Must(s.t, err)
}

// drop drops packets from one node to another. With dialsOnly, it spares the connections that the
// receiver has opened.
func (s *linkSite) drop(from, to *harness.Node, packets string, dialsOnly bool) {
	s.nft("add rule inet %s in ct mark %d tcp dport %s %s drop", s.table, from.ID, s.ports[to.ID], packets)
	if !dialsOnly {
		s.nft("add rule inet %s in ct mark %d tcp sport %s %s drop", s.table, to.ID, s.ports[from.ID], packets)
	}
}

func (s *linkSite) pause(n *harness.Node, duration time.Duration) {
	harness.Must(s.t, syscall.Kill(n.PID(), syscall.SIGSTOP))
	time.Sleep(duration)
	harness.Must(s.t, syscall.Kill(n.PID(), syscall.SIGCONT))
}

// writeLarge writes a znode, and a record to each partition. None of them fits into a packet.
func (s *linkSite) writeLarge() error {
	ctx, cancel := context.WithTimeout(s.t.Context(), 5*time.Second)
	defer cancel()
	value, results := make([]byte, 4<<10), make(chan error, 4)
	rand.Read(value)
	for p := range int32(3) {
		s.client.Produce(ctx, &kgo.Record{Topic: "large", Partition: p, Value: value}, func(_ *kgo.Record, err error) { results <- err })
	}
	go func() {
		_, err := s.zk.Set("/large", value, -1)
		results <- err
	}()
	var errs []error
	for range cap(results) {
		select {
		case err := <-results:
			errs = append(errs, err)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return errors.Join(errs...)
}

func (s *linkSite) awaitLargeWrites() {
	s.t.Helper()
	harness.Eventually(s.t, "large writes", s.writeLarge)
}

type finding struct{ Grade, Code, Subject, Text string }

func (s *linkSite) badFindings(n *harness.Node) ([]finding, error) {
	var report struct{ Findings []finding }
	b, err := s.get(n, "/doctor")
	err = cmp.Or(err, json.Unmarshal(b, &report))
	// The other findings depend on the machine that runs the test.
	return slices.DeleteFunc(report.Findings, func(f finding) bool {
		return f.Grade != "bad" || !slices.Contains([]string{"link-faulty", "writes-stalled", "node-unreachable"}, f.Code)
	}), err
}

// awaitLinkFinding waits until a node reports that the faulty node, or any node, has lost its roles.
// It returns the finding's subject.
func (s *linkSite) awaitLinkFinding(requested *harness.Node, anyNode bool, faulty *harness.Node) (subject string) {
	s.t.Helper()
	harness.Eventually(s.t, "the finding", func() error {
		found, err := s.badFindings(requested)
		for _, f := range found {
			own := fmt.Sprint("node/", faulty.ID)
			withdrawn := f.Code == "link-faulty" && strings.Contains(f.Text, "has given up its roles")
			// A node that can send nothing looks like one that is switched off.
			if (withdrawn && (anyNode || strings.HasPrefix(f.Subject, own+"/"))) || (!anyNode && f.Code == "node-unreachable" && f.Subject == own) {
				subject = f.Subject
				return nil
			}
		}
		return cmp.Or(err, fmt.Errorf("%v", found))
	})
	return subject
}
