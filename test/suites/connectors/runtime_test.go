//go:build connectors

package connectors

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

// site is a cluster of three nodes whose topic "in" an uplink forwards to a central node.
type site struct {
	*harness.Cluster
	t       testing.TB
	central *node
	client  *kgo.Client
	sent    int
}

// startSite starts a site. Nodes 2 and 3 run the given binary.
func startSite(t testing.TB, binary string) *site {
	t.Helper()
	cfg := harness.Config{Nodes: 3, Binary: binary, Remote: true, DefaultClock: true}
	s := &site{Cluster: harness.NewCluster(t, cfg), t: t, central: startNode(t, "")}
	s.Nodes[0].Use(harness.Binary(t))
	s.Start()
	s.client = s.Kafka(kgo.DefaultProduceTopic("in"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	harness.Eventually(t, "the topic on all nodes", func() error {
		_, err := kadm.NewClient(s.client).CreateTopic(context.Background(), 3, 3, nil, "in")
		if err != nil && strings.Contains(err.Error(), "ALREADY_EXISTS") {
			return nil
		}
		return err
	})
	harness.Eventually(t, "the uplink", func() error {
		_, err := s.Nodes[0].TryCLI("", "connect", "create", "up", "--type", "uplink", "bootstrap.servers="+s.central.Kafka, "topics=in", "site=s", "linger.ms=0")
		if strings.Contains(harness.Stderr(err), "already exists") {
			return nil
		}
		return err
	})
	return s
}

// send produces the next numbers, one to each partition.
func (s *site) send() {
	s.t.Helper()
	ctx := harness.Context(s.t)
	for partition := range int32(3) {
		if err := s.client.ProduceSync(ctx, &kgo.Record{Partition: partition, Value: []byte(strconv.Itoa(s.sent))}).FirstErr(); err != nil {
			s.t.Fatal(err)
		}
		s.sent++
	}
}

// verify waits for the records that were sent, and checks that each has arrived once.
func (s *site) verify() {
	s.t.Helper()
	seen := map[string]bool{}
	all := s.central.await("s.in", func(all []*kgo.Record) bool {
		for _, r := range all {
			seen[string(r.Value)] = true
		}
		return len(seen) >= s.sent
	})
	if len(all) != s.sent {
		s.t.Fatalf("%d records have arrived, want %d", len(all), s.sent)
	}
}

// owner waits until a node other than the given one runs the uplink.
func (s *site) owner(except *harness.Node) (owner *harness.Node) {
	s.t.Helper()
	harness.Promptly(s.t, 50*time.Millisecond, "a node that runs the uplink", func() error {
		for _, n := range s.Nodes {
			if n == except {
				continue
			}
			if metrics, _ := n.Get("/metrics"); strings.Contains(string(metrics), `cairn_connector_running{connector="up",type="uplink"} 1`) {
				owner = n
				return nil
			}
		}
		return errors.New("none does")
	})
	return owner
}

// failOver sends a signal to the uplink's node, and returns the time until another node runs the task.
// It then brings the node back.
func (s *site) failOver(signal syscall.Signal) time.Duration {
	s.t.Helper()
	owner := s.owner(nil)
	s.send()
	began := time.Now()
	if err := syscall.Kill(owner.PID(), signal); err != nil {
		s.t.Fatal(err)
	}
	s.owner(owner)
	took := time.Since(began)
	if signal == syscall.SIGSTOP {
		_ = syscall.Kill(owner.PID(), syscall.SIGCONT) // it has just received a signal
	} else {
		owner.Kill()
		s.Start(owner)
	}
	s.send()
	s.verify()
	harness.Eventually(s.t, "the node's return", func() error {
		out, err := owner.TryCLI("", "doctor")
		if err == nil && !strings.Contains(out, "1 connector runs") || strings.Contains(out, "connectors do not run") {
			err = errors.New(out)
		}
		return err
	})
	return took
}

func TestRuntimeFailsOver(t *testing.T) {
	s := startSite(t, harness.Binary(t))
	for _, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGSTOP, syscall.SIGTERM} {
		t.Logf("%v: %v", signal, s.failOver(signal))
	}
}

// BenchmarkRuntimeFailover reports the time from a fault until another node runs the task.
func BenchmarkRuntimeFailover(b *testing.B) {
	s := startSite(b, harness.Binary(b))
	for _, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGSTOP} {
		b.Run(strings.Fields(signal.String())[0], func(b *testing.B) {
			var times []time.Duration
			for s.t = b; b.Loop(); {
				times = append(times, s.failOver(signal))
			}
			slices.Sort(times)
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(times[len(times)/2].Seconds(), "median-s")
			b.ReportMetric(times[len(times)-1].Seconds(), "max-s")
		})
	}
}

func TestRuntimeDuringARollingUpgrade(t *testing.T) {
	released := harness.ReleasedBinary(t, harness.PreviousRelease)
	s := startSite(t, released)
	s.send()
	s.verify()
	for _, n := range s.Nodes[1:] {
		s.Stop(n)
		n.Use(harness.Binary(t))
		s.Start(n)
		s.send()
	}
	s.failOver(syscall.SIGKILL)
}

func TestRuntimeWritesNothingWhileIdle(t *testing.T) {
	t.Parallel()
	const quiet = 40 * time.Second // longer than the interval at which retention holds are written
	central, web := startNode(t, ""), httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(web.Close)
	n := startNode(t, fmt.Sprintf("[connector.up]\ntype = 'uplink'\nbootstrap.servers = '%s'\ntopics = 'in'\nsite = 's'\n"+
		"[connector.web]\ntype = 'http-sink'\nurl = '%s'\ntopics = 'in'\n", central.Kafka, web.URL))
	n.CLI("produce", "in", "first")
	central.await("s.in", func(all []*kgo.Record) bool { return len(all) > 0 })
	var last map[string]string
	for began, since := time.Now(), time.Now(); time.Since(since) < quiet; time.Sleep(time.Second) {
		now := fileTimes(n.Data())
		if maps.Equal(now, last) {
			continue
		}
		if time.Since(began) > 2*harness.Timeout {
			maps.DeleteFunc(last, func(name, was string) bool { return now[name] == was })
			t.Fatalf("the idle node keeps writing, last to %v", slices.Collect(maps.Keys(last)))
		}
		last, since = now, time.Now()
	}
	if out := n.CLI("doctor"); !strings.Contains(out, "2 connectors run") {
		t.Fatal(out)
	}
}

// fileTimes returns the size and the modification time of each file in a directory.
func fileTimes(dir string) map[string]string {
	files := map[string]string{}
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error { // a file that vanishes is a change
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err == nil {
			files[path] = fmt.Sprint(info.Size(), info.ModTime())
		}
		return err
	})
	return files
}
