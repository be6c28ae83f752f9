//go:build slow

package slow

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"cairn/engine/base/backoff"
	"cairn/test/harness"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// shortDiskTimeout is for the tests that do not measure the default.
var shortDiskTimeout = []string{"--disk-timeout", "4s"}

func TestOneHungDiskOfThree(t *testing.T) {
	for _, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			s := startStallSite(t, harness.Config{})
			hung := s.raftLeader()
			if role == "follower" {
				hung = s.other(hung)
			}
			s.startLoad(hung)
			hung.Disk.Freeze()
			frozen := time.Now()
			s.awaitFinding(hung.Data(), "has given up its roles", s.Nodes...)
			s.awaitProgress()
			took := time.Since(frozen)
			if t.Logf("everything works %v after the freeze", took); took > 30*time.Second {
				t.Error("the limit is 30 s")
			}
			if _, err := hung.Get("/readyz"); err == nil {
				t.Error("the hung node is ready")
			}
			for _, path := range []string{"/healthz", "/metrics", "/cluster/nodes", "/api/v1/cluster", "/ui/"} {
				_, err := s.get(hung, path)
				harness.Must(t, err)
			}
			hung.Disk.Thaw()
			s.awaitHealthy()
			s.Kill(s.other(hung)) // the recovered node must now take part in every write
			s.verify()
		})
	}
}

// A node whose raft log has no space still responds to heartbeats, which would keep its session.
func TestAFullRaftLogMovesTheRoles(t *testing.T) {
	s := startStallSite(t, harness.Config{})
	full := s.other(s.raftLeader())
	s.startLoad(s.other(full))
	filling, stop := context.WithCancel(t.Context())
	var filler sync.WaitGroup
	t.Cleanup(filler.Wait)
	filler.Go(func() { // also takes the space that the node releases
		for backoff.Sleep(filling, 100*time.Millisecond) {
			full.Disk.Fill()
		}
	})
	harness.Eventually(t, "a full raft log", func() error {
		_, err := s.zk.Set("/n0", make([]byte, 500<<10), -1)
		log, _ := os.ReadFile(full.Log)
		return errors.Join(err, harness.Expect(strings.Contains(string(log), "has fallen behind the cluster"), "it has space"))
	})
	awaitLogged(t, full, "(?s)has fallen behind the cluster.*a connector has stopped")
	s.awaitProgress()
	stop()
	filler.Wait()
	full.Disk.Free()
	s.awaitHealthy()
	s.Kill(s.other(full))
	s.verify()
}

func TestAShortStallAndAPauseMoveNothing(t *testing.T) {
	t.Parallel()
	s := startStallSite(t, harness.Config{})
	n := s.raftLeader()
	s.startLoad(n)
	n.Disk.Freeze()
	time.Sleep(10 * time.Second) // the fault's duration
	if s.raftLeader() != n {
		t.Error("the raft leader has changed")
	}
	harness.Must(t, syscall.Kill(n.PID(), syscall.SIGSTOP))
	time.Sleep(15 * time.Second)
	harness.Must(t, syscall.Kill(n.PID(), syscall.SIGCONT))
	time.Sleep(time.Second)
	n.Disk.Thaw()
	s.awaitHealthy()
	s.verify()
	if stallLogged(n, "the disk has stalled") == nil {
		t.Error("the node reported a stall")
	}
}

func TestAPartitionWithoutAnotherReplicaKeepsItsLeader(t *testing.T) {
	t.Parallel()
	s := startStallSite(t, harness.Config{Flags: shortDiskTimeout})
	hung := s.raftLeader()
	s.CLI("topic", "create", "single", "--partitions", "3", "--replicas", "1")
	client := s.Kafka(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	write := func() {
		for p := range int32(3) {
			harness.Must(t, client.ProduceSync(harness.Context(t), &kgo.Record{Topic: "single", Partition: p}).FirstErr())
		}
	}
	write()
	s.startLoad(hung)
	for round := 1; round <= 2; round++ {
		hung.Disk.Freeze()
		s.awaitFinding(hung.Data(), "has given up its roles", s.Nodes...)
		s.awaitProgress()
		time.Sleep(6 * time.Second) // long enough for the node's session to expire
		harness.Eventually(t, "reads from the hung node", func() error {
			records, err := harness.Records(harness.Context(t), client, "single")
			if err == nil && len(records) != 3*round {
				err = fmt.Errorf("%d records", len(records))
			}
			return err
		})
		_, err := kadm.NewClient(client).ListGroups(harness.Context(t))
		harness.Must(t, err)
		hung.Disk.Thaw()
		write()
		s.awaitHealthy()
	}
	harness.Must(t, stallLogged(hung, "backoff=2s"))
	s.verify()
}

func TestWithoutAHealthyMajorityNodesKeepTheirRoles(t *testing.T) {
	t.Parallel()
	s := startStallSite(t, harness.Config{Flags: shortDiskTimeout})
	first := s.raftLeader()
	second := s.other(first)
	s.startLoad(nil)
	first.Disk.Freeze()
	second.Disk.Freeze()
	s.awaitFinding(first.Data(), "has stalled", s.Nodes...)
	s.awaitFinding(second.Data(), "keeps its roles", s.Nodes...)
	second.Disk.Thaw()
	s.awaitFinding(first.Data(), "has given up its roles", s.Nodes...)
	s.awaitProgress()
	second.Disk.Freeze()
	s.awaitFinding(second.Data(), "keeps its roles", s.Nodes...)
	first.Disk.Thaw()
	s.awaitProgress()
	second.Disk.Thaw()
	s.awaitHealthy()
	s.verify()
}

func TestOneHungLogDirectoryOfTwo(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	disk, logs := harness.NewDisk(t, dir, stallDiskBytes), filepath.Join(dir, "logs")
	s := startStallSite(t, harness.Config{Flags: shortDiskTimeout})
	hung := s.Nodes[0]
	hung.Configure(fmt.Sprintf("[kafka]\n\"log.dirs\" = \"%s/topics,%s\"\n", hung.Data(), logs))
	s.Restart(hung)
	s.startLoad(hung)
	disk.Freeze()
	s.awaitFinding(logs, "has given up its roles", s.Nodes...)
	s.awaitProgress()
	disk.Thaw()
	s.awaitHealthy()
	s.verify()
}

func TestTheLogIsOnTheHungDisk(t *testing.T) {
	t.Parallel()
	const script = `for a; do [ "$flag" = --data ] && data=$a; flag=$a; done; exec "$@" 2>>"${data:?}.log"`
	s := startStallSite(t, harness.Config{Flags: shortDiskTimeout, Prefix: []string{"sh", "-c", script, "sh"}})
	hung := s.raftLeader()
	s.startLoad(hung)
	hung.Disk.Freeze()
	s.awaitFinding(hung.Data(), "has given up its roles", s.Nodes...)
	s.awaitProgress()
	hung.Disk.Thaw()
	s.awaitHealthy()
	s.verify()
}

func TestAHungDiskAmongOlderNodes(t *testing.T) {
	t.Parallel()
	s := startStallSite(t, harness.Config{Binary: harness.ReleasedBinary(t, harness.PreviousRelease)})
	hung := s.Nodes[0]
	hung.Use(harness.Binary(t))
	hung.Configure(`disk-timeout = "4s"`)
	s.Restart(hung)
	s.startLoad(hung)
	hung.Disk.Freeze()
	s.awaitFinding(hung.Data(), "has given up its roles", hung)
	s.awaitProgress()
	hung.Disk.Thaw()
	s.awaitHealthy()
	s.verify()
}

func TestASingleNodeReportsResumesAndStops(t *testing.T) {
	t.Parallel()
	s := startStallSite(t, harness.Config{Nodes: 1, Flags: shortDiskTimeout})
	n := s.Nodes[0]
	s.startLoad(nil)
	n.Disk.Freeze()
	s.awaitFinding(n.Data(), "keeps its roles", n)
	n.Disk.Thaw()
	s.awaitHealthy()
	s.awaitProgress()

	n.Disk.Freeze()
	harness.Must(t, syscall.Kill(n.PID(), syscall.SIGTERM))
	harness.Eventually(t, "the end of the shutdown", func() error { return stallLogged(n, "without a clean shutdown") })
	n.Disk.Thaw()
	s.Kill(n)
	s.Start(n)
	s.verify()
}

// stallLogged returns nil if the node's log contains the text.
func stallLogged(n *harness.Node, text string) error {
	b, err := os.ReadFile(n.Log)
	if err == nil && !strings.Contains(string(b), text) {
		err = errors.New("the log lacks: " + text)
	}
	return err
}
