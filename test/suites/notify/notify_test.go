//go:build notify

package notify

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"cairn/test/harness"
)

const (
	// ofTheHost are findings about the machine that runs the test.
	ofTheHost = "disk-slow,flash-worn,memory-low,temperature-high,voltage-low"
	// shortDelay is for the tests that do not depend on the default timing.
	shortDelay = "--delay=4s"
)

func TestMain(m *testing.M) { harness.MainIsolated(m) }

// site is a cluster with a target, whose pings come with each round, about once a second.
type site struct {
	*harness.Cluster
	t     *testing.T
	inbox *harness.Inbox
}

func startSite(t *testing.T, nodes int, flags ...string) *site {
	t.Parallel()
	s := &site{t: t, inbox: harness.NewInbox(t)}
	s.Cluster = harness.StartCluster(t, harness.Config{Nodes: nodes, Secure: true, DiskBytes: 512 << 20})
	s.AwaitBrokers()
	s.CLI("topic", "create", "unreplicated", "--partitions", "3", "--replicas", "1")
	s.CLI(append([]string{"notify", "add", "owner", "--url", s.inbox.URL, "--ignore", ofTheHost, "--ping-url", s.inbox.URL, "--ping-interval", "1s"}, flags...)...)
	s.awaitRounds(2)
	t.Cleanup(func() {
		for _, e := range s.inbox.Events() {
			t.Log(e.State, e.Code, e.Subject)
		}
		harness.Must(t, s.inbox.Repeats())
	})
	return s
}

func (s *site) await(state, code, subject string) {
	s.t.Helper()
	harness.Eventually(s.t, "a notification", func() error { return s.inbox.Has(state, code, subject) })
}

// awaitRounds gives a wrong message the time to arrive, and proves that the sender works meanwhile.
func (s *site) awaitRounds(count int32) {
	s.t.Helper()
	goal := s.inbox.Pings.Load() + count
	harness.Until(s.t, "pings", func() bool { return s.inbox.Pings.Load() >= goal })
}

// restartsQuietly kills and starts nodes, which need not become ready. A finding must stay open.
func (s *site) restartsQuietly(code string, nodes ...*harness.Node) {
	s.t.Helper()
	s.awaitRounds(3)
	s.Kill(nodes...)
	for _, n := range nodes {
		harness.Must(s.t, n.Spawn())
	}
	s.awaitRounds(15)
	count := 0
	for _, e := range s.inbox.Events() {
		if e.Code == code {
			count++
		}
	}
	harness.Must(s.t, harness.Expect(count == 1, "%s has %d events", code, count))
}

func TestDeadNodeIsSentOnce(t *testing.T) {
	s := startSite(t, 3, shortDelay)
	s.Kill(s.Nodes[0])
	s.await("opened", "node-unreachable", "node/1")
	s.restartsQuietly("node-unreachable", s.Nodes[1:]...)
	s.Stop(s.Nodes[1])
	harness.Must(t, os.WriteFile(filepath.Join(s.Nodes[1].Data(), "notified.state"), []byte("corrupt"), 0o600))
	s.Start(s.Nodes[1])
	s.awaitRounds(8)
	s.Start(s.Nodes[0])
	s.await("resolved", "node-unreachable", "node/1")
}

func TestStartWithoutAQuorum(t *testing.T) {
	s := startSite(t, 3, shortDelay)
	s.CutPower()
	harness.Must(t, s.Nodes[2].Spawn())
	s.await("opened", "quorum-lost", "cluster")
	s.CLI("notify", "test", "owner")
	s.restartsQuietly("quorum-lost", s.Nodes[2])
	s.Start(s.Nodes[:2]...)
	s.await("resolved", "quorum-lost", "cluster")
}

func TestFullDisk(t *testing.T) {
	s := startSite(t, 1, shortDelay)
	n := s.Nodes[0]
	n.Disk.Fill()
	s.await("opened", "disk-space-low", "node/")
	s.restartsQuietly("disk-space-low", n)
	n.Disk.Free()
	s.await("resolved", "disk-space-low", "node/")
}

func TestHungDisk(t *testing.T) {
	s := startSite(t, 1, shortDelay)
	n := s.Nodes[0]
	n.Disk.Freeze()
	write := n.Command(t.Context(), harness.Binary(t), "topic", "create", "blocked")
	harness.Must(t, write.Start())
	s.await("opened", "disk-stalled", "node/")
	s.awaitRounds(3)
	n.Disk.Thaw()
	_ = write.Wait() // it may have timed out
	s.await("resolved", "disk-stalled", "node/")
}

func TestFailingWebhook(t *testing.T) {
	s, second := startSite(t, 3, shortDelay), harness.NewInbox(t)
	s.CLI("notify", "add", "second", "--url", second.URL, shortDelay)
	s.inbox.Down.Store(true)
	s.Kill(s.Nodes[2])
	harness.Eventually(t, "the failure", func() error { return second.Has("opened", "notification-failing", "notification/owner") })
	pings := s.inbox.Pings.Load()
	s.Start(s.Nodes[2])
	harness.Until(t, "the resolution", func() bool {
		_, owner, _ := strings.Cut(s.CLI("notify", "list"), "owner")
		return strings.Fields(owner)[1] == "0" && second.Has("resolved", "node-unreachable", "node/3") == nil
	})
	harness.Must(t, harness.Expect(s.inbox.Pings.Load() == pings, "pings continue while messages fail"))
	s.Stop()
	s.inbox.Down.Store(false)
	s.Start()
	s.await("resolved", "node-unreachable", "node/3")
	s.awaitRounds(2)
}

// Together the nodes are down for longer than the default delay, and some partition has no leader.
func TestRollingUpgradeByHand(t *testing.T) {
	s := startSite(t, 3)
	for _, n := range s.Nodes {
		s.Stop(n)
		s.awaitRounds(25)
		s.Start(n)
	}
	s.awaitRounds(70)
	harness.Must(t, harness.Expect(len(s.inbox.Events()) == 0, "the upgrade has caused notifications"))
}

// As under Kubernetes, no node takes the restart lock. Each is down for longer than the delay.
func TestSlowRollingRestart(t *testing.T) {
	s := startSite(t, 3, "--delay=8s")
	for _, n := range s.Nodes {
		s.Stop(n)
		s.awaitRounds(16)
		s.Start(n)
	}
	s.awaitRounds(15)
	harness.Must(t, harness.Expect(len(s.inbox.Events()) == 0, "the restart has caused notifications"))
}

func TestNodeThatStaysShutDownIsSent(t *testing.T) {
	s := startSite(t, 3, shortDelay)
	s.Stop(s.Nodes[0])
	s.await("opened", "node-unreachable", "node/1")
}

// As after a package upgrade, each node takes the restart lock. It is down for longer than the delay.
func TestRollingUpgradeWithTheLock(t *testing.T) {
	s := startSite(t, 3, "--delay=8s")
	for _, n := range s.Nodes {
		harness.Must(t, syscall.Kill(n.PID(), syscall.SIGUSR1))
	}
	for range s.Nodes {
		var down *harness.Node
		harness.Until(t, "a node's turn", func() bool {
			for _, down = range s.Nodes {
				if !down.Running() {
					return true
				}
			}
			return false
		})
		down.Kill() // it has ended, and this collects it
		s.awaitRounds(12)
		s.Start(down)
	}
	s.awaitRounds(15)
	harness.Must(t, harness.Expect(len(s.inbox.Events()) == 0, "the upgrade has caused notifications"))
}

func TestCommands(t *testing.T) {
	s := startSite(t, 1)
	file := s.File("url", "\uFEFF"+s.inbox.URL+"\r\n")
	for _, c := range []struct {
		args, want string
		fails      bool
	}{
		{"add a.b --from-file url=" + file, "Saved", false},
		{"add a.b --delay 60s --url " + s.inbox.URL, "Saved", false},
		{"add a.b --format text --url " + s.inbox.URL, "--replace", true},
		{"test a.b", "ok    send a message", false},
		{"add a.b --format text --replace --url " + s.inbox.URL, "Saved", false},
		{"test a.b", "has failed", true},
		{"list --json", `"url":"[hidden]"`, false},
		{"add b " + s.inbox.URL, "--url", true},
		{"add b", "--url", true},
		{"add .. --url " + s.inbox.URL, "1 to 64", true},
		{"add b formt=text --url " + s.inbox.URL, "did you mean format", true},
		{"delete a.b", "", false},
		{"delete a.b", "cairn notify list", true},
	} {
		out, err := s.Any().TryCLI("", strings.Fields("notify "+c.args)...)
		if out += harness.Stderr(err); c.fails != (err != nil) || !strings.Contains(out, c.want) || strings.Contains(out, "/hook") {
			t.Errorf("%s: %s (%v)", c.args, out, err)
		}
	}
}
