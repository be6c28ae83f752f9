//go:build outage

package outage

import (
	"encoding/json"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"cairn/test/harness"
)

const (
	resumeMax = 30 * time.Second
	// watchMin outlasts a lease, so that a pause which begins late is measured too.
	watchMin = 15 * time.Second
)

var classPath, pythonPath string

func TestMain(m *testing.M) {
	const prepare = `need javac openjdk-17-jdk-headless; kafka_jars; confluent_kafka
		javac -proc:none -cp "$kafka_classpath" -d "$cache/outage-client" testdata/Client.java`
	paths := harness.NeedDownload("TEST_OUTAGE_CLIENTS", prepare, "$cache/outage-client:$kafka_classpath\n$confluent_kafka_path")
	classPath, pythonPath, _ = strings.Cut(paths, "\n")
	harness.NeedRelease(harness.PreviousRelease)
	harness.MainIsolated(m, harness.Tool{Command: "nft", Package: "nftables"})
}

// site is a cluster with running clients, and the node that is about to fail.
type site struct {
	*harness.Cluster
	t      *testing.T
	victim *harness.Node
	peer   string // the address of the victim's listener for other nodes
	apps   []*app
}

// newSite chooses the raft leader or a follower as the victim.
func newSite(t *testing.T, cfg harness.Config, leader bool) *site {
	cfg.Nodes = 3
	s := &site{Cluster: harness.StartCluster(t, cfg), t: t}
	s.AwaitBrokers()
	var cluster struct {
		Leader  int
		Members []struct {
			Server int
			Peer   string
		}
	}
	b, err := s.Any().Get("/cluster")
	harness.Must(t, err, json.Unmarshal(b, &cluster))
	for _, m := range cluster.Members {
		if (m.Server == cluster.Leader) == leader {
			s.victim, s.peer = s.Nodes[m.Server-1], m.Peer
		}
	}
	return s
}

func (s *site) startApps(tuned bool) {
	for _, library := range []string{"java", "librdkafka", "franz-go"} {
		s.apps = append(s.apps, startApp(s.t, s.Cluster, s.victim, library, tuned))
	}
	for _, a := range s.apps {
		a.await(s.t, time.Now())
	}
}

// measure causes a fault, and checks the pauses of the apps. Those with default settings have defaultMax.
func (s *site) measure(defaultMax time.Duration, fault func()) {
	began := time.Now()
	for _, a := range s.apps {
		a.measureFrom(began)
	}
	fault()
	for _, a := range s.apps {
		write, read := a.await(s.t, began.Add(watchMin))
		s.t.Logf("%s: writes pause for %.1f s, and reads for %.1f s", a, write.Seconds(), read.Seconds())
		if longest := max(write, read); longest > defaultMax || (a.tuned && longest > resumeMax) {
			s.t.Errorf("%s waits too long", a)
		}
	}
}

// block drops the packets to a listener until the test ends.
func (s *site) block(address string) {
	_, port, err := net.SplitHostPort(address)
	harness.Must(s.t, err)
	const rules = "table inet port%[1]s { chain in { type filter hook input priority 0; tcp dport %[1]s drop; }; }\n"
	harness.Output(s.t, fmt.Sprintf(rules, port), "nft", "-f", "-")
	s.t.Cleanup(func() {
		s.victim.Kill()
		_, err := harness.Run(exec.Command("nft", "delete table inet port"+port), "")
		harness.Must(s.t, err)
	})
}

func (s *site) kill()   { s.Kill(s.victim) }
func (s *site) cutOff() { s.block(s.peer) }

func TestAProcessIsKilled(t *testing.T) {
	s := newSite(t, harness.Config{}, true)
	s.startApps(false)
	s.measure(resumeMax, s.kill)
}

func TestANodeIsCutOff(t *testing.T) {
	for _, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			s := newSite(t, harness.Config{}, role == "leader")
			s.startApps(false)
			s.measure(resumeMax, s.cutOff)
		})
	}
}

func TestAMachineVanishes(t *testing.T) {
	s := newSite(t, harness.Config{}, true)
	s.startApps(false)
	s.startApps(true)
	s.measure(4*resumeMax, func() {
		harness.Must(t, syscall.Kill(s.victim.PID(), syscall.SIGSTOP))
		s.block(s.victim.Kafka)
		s.cutOff()
	})
}

func TestASiteRestartsWithoutOneMachine(t *testing.T) {
	for name, end := range map[string]func(*harness.Cluster, ...*harness.Node){"kill": (*harness.Cluster).Kill, "stop": (*harness.Cluster).Stop} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, harness.Config{}, true)
			s.startApps(false)
			end(s.Cluster)
			s.measure(resumeMax, func() { s.Start(s.others()...) })
		})
	}
}

func (s *site) others() []*harness.Node {
	return slices.Delete(slices.Clone(s.Nodes), s.victim.ID-1, s.victim.ID)
}

// Clients resume in time while one node is upgraded and the others run the previous release.
func TestAMixedCluster(t *testing.T) {
	for name, c := range map[string]struct {
		upgradesVictim bool
		fault          func(*site)
	}{
		"an older node is killed": {false, (*site).kill},
		"a newer node is killed":  {true, (*site).kill},
		"a newer node is cut off": {true, (*site).cutOff},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, harness.Config{Binary: harness.ReleasedBinary(t, harness.PreviousRelease)}, !c.upgradesVictim)
			upgraded := s.others()[0]
			if c.upgradesVictim {
				upgraded = s.victim
			}
			upgraded.Use(harness.Binary(t))
			s.Restart(upgraded)
			s.AwaitBrokers()
			s.startApps(false)
			s.measure(resumeMax, func() { c.fault(s) })
		})
	}
}
