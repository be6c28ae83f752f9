//go:build slow

package slow

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

// beacon writes to a topic that has partitions on every node.
type beacon struct {
	client     *kgo.Client
	partitions int
}

func newBeacon(t testing.TB, c *harness.Cluster, topic string, partitions int) beacon {
	t.Helper()
	c.CLI("topic", "create", topic, "--partitions", fmt.Sprint(partitions))
	b := beacon{c.Kafka(kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner())), partitions}
	harness.Must(t, b.write(harness.Context(t)))
	return b
}

// write returns when each partition has acknowledged a record, or the context has ended.
func (b beacon) write(ctx context.Context) error {
	results := make(chan error, b.partitions)
	for p := range int32(b.partitions) {
		b.client.Produce(ctx, &kgo.Record{Partition: p, Value: make([]byte, 1000)}, func(_ *kgo.Record, err error) { results <- err })
	}
	for range b.partitions {
		select {
		case err := <-results:
			if err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// leadership counts the elections won, and how often a node has stopped serving for lack of a leader.
type leadership struct{ elections, outages int }

// loggedLeadership reads the logs, which costs the nodes no CPU time.
func loggedLeadership(t testing.TB, nodes ...*harness.Node) (l leadership) {
	t.Helper()
	for _, n := range nodes {
		log, err := os.ReadFile(n.Log)
		harness.Must(t, err)
		l.elections += strings.Count(string(log), "role=StateLeader")
		l.outages += strings.Count(string(log), "no leader; disconnecting")
	}
	return l
}

// stutter pauses all nodes for 3 s at a time, until stop is called. Unlike a CPU quota, that has the
// same effect on every machine.
func stutter(t *testing.T, c *harness.Cluster) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	hold := func(signal syscall.Signal, length time.Duration) {
		for _, n := range c.Nodes {
			if err := syscall.Kill(n.PID(), signal); err != nil {
				t.Error(err)
			}
		}
		time.Sleep(length)
	}
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			hold(syscall.SIGSTOP, 3*time.Second)
			hold(syscall.SIGCONT, 500*time.Millisecond)
		}
	})
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return stop
}

// awaitSlowFinding waits until every node reports slow nodes, or none does.
func awaitSlowFinding(t *testing.T, c *harness.Cluster, want bool) {
	t.Helper()
	type finding struct{ Code string }
	for _, n := range c.Nodes {
		harness.Eventually(t, fmt.Sprintf("nodes-slow to be %v on node %d", want, n.ID), func() error {
			var report struct{ Findings []finding }
			if err := n.API("GET", "/doctor", nil, &report); err != nil {
				return err
			}
			if slices.Contains(report.Findings, finding{"nodes-slow"}) != want {
				return fmt.Errorf("the findings are %v", report.Findings)
			}
			return nil
		})
	}
}

func TestStarvedNodesKeepTheirLeader(t *testing.T) {
	c := harness.StartCluster(t, harness.Config{Nodes: 5})
	b := newBeacon(t, c, "beacon", 10)
	stop := stutter(t, c)
	for _, n := range c.Nodes {
		harness.Eventually(t, "the longest timeouts", func() error {
			metrics, err := n.Get("/metrics")
			for _, want := range []string{"\ncairn_ensemble_timeout_factor 16\n", "\ncairn_ensemble_serving 1\n"} {
				if err == nil && !strings.Contains(string(metrics), want) {
					err = fmt.Errorf("node %d lacks %q", n.ID, want)
				}
			}
			return err
		})
	}
	awaitSlowFinding(t, c, true)
	harness.Must(t, b.write(harness.Context(t)))
	before := loggedLeadership(t, c.Nodes...)
	for began := time.Now(); time.Since(began) < 20*time.Second; {
		harness.Must(t, b.write(harness.Context(t)))
	}
	if after := loggedLeadership(t, c.Nodes...); after != before || before.elections == 0 {
		t.Errorf("after the timeouts had adapted, %+v became %+v", before, after)
	}
	stop()
	awaitSlowFinding(t, c, false)
}

// BenchmarkStarvedStart restarts five secured nodes at 0.4 % of a core each, under a load that
// saturates them, and observes them for 200 s. Both builds run at the same time.
func BenchmarkStarvedStart(b *testing.B) {
	builds := map[string]string{"current": harness.Binary(b), baseline: harness.ReleasedBinary(b, baseline)}
	var running sync.WaitGroup
	var reports []func()
	for name, binary := range builds {
		c := harness.StartCluster(b, harness.Config{Name: name, Binary: binary, Nodes: 5, Secure: true, Cgroup: true})
		load, before := newBeacon(b, c, "load", 10), loggedLeadership(b, c.Nodes...)
		c.Kill()
		for _, n := range c.Nodes {
			n.LimitCPU(0.4)
			harness.Must(b, n.Spawn())
		}
		rounds := 0
		running.Go(func() {
			ctx, cancel := context.WithTimeout(b.Context(), 200*time.Second)
			defer cancel()
			for ctx.Err() == nil {
				if load.write(ctx) == nil {
					rounds++
				}
			}
		})
		reports = append(reports, func() {
			after := loggedLeadership(b, c.Nodes...)
			b.ReportMetric(float64(after.elections-before.elections), name+"-elections")
			b.ReportMetric(float64(after.outages-before.outages), name+"-outages")
			b.ReportMetric(float64(rounds*load.partitions), name+"-records")
		})
	}
	running.Wait()
	for _, report := range reports {
		report()
	}
}
