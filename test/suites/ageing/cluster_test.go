//go:build ageing

package ageing

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"cairn/test/harness"
)

const (
	cgroupBytes = 128_000_000
	// retryWindow compresses time: a node evicts state after seconds instead of minutes.
	retryWindow = 3 * time.Second
	startMax    = 3 * time.Minute
)

// cluster is the nodes under test. Only the test's own goroutine starts and kills them.
type cluster struct {
	*harness.Cluster
	t *testing.T

	kills        int
	slowestStart time.Duration
	anonymousMax int64              // bytes, over all samples
	counters     map[string]float64 // sums over the processes that have ended
}

func TestMain(m *testing.M) { harness.Main(m) }

func startCluster(t *testing.T, count int) *cluster {
	settings := fmt.Sprintf("[kafka]\n\"cairn.retry.window.ms\" = %d\n\"group.initial.rebalance.delay.ms\" = 0\n", retryWindow.Milliseconds())
	cfg := harness.Config{Nodes: count, TOML: settings, Flags: []string{"--memory", "64MiB"}, MemoryBytes: cgroupBytes, Remote: true, DefaultClock: true}
	return &cluster{Cluster: harness.StartCluster(t, cfg), t: t, counters: map[string]float64{}}
}

// crash kills the next node with SIGKILL and starts it again.
func (c *cluster) crash() {
	n := c.Nodes[c.kills%len(c.Nodes)]
	c.addCounters(n)
	c.Kill(n)
	c.kills++
	began := time.Now()
	c.Start(n)
	c.slowestStart = max(c.slowestStart, time.Since(began))
}

var (
	anonymous  = regexp.MustCompile(`RssAnon:\s+(\d+) kB`)
	groupBytes = regexp.MustCompile(`(?m)^cairn_client_state_bytes\{kind="groups"\} (\S+)$`)
	counter    = regexp.MustCompile(`(?m)^cairn_(client_state_\w+_total\S+|transactional_ids_restored_total) (\S+)$`)
)

// sample fails the test if a node has ended by itself, as after an OOM kill, and notes its memory.
func (c *cluster) sample() {
	for _, n := range c.Nodes {
		if !n.Running() {
			c.t.Fatalf("the node at %s has ended by itself; its memory was %d MiB at most", n.Kafka, c.anonymousMax>>20)
		}
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID()))
		if m := anonymous.FindSubmatch(status); m != nil {
			kib, _ := strconv.ParseInt(string(m[1]), 10, 64)
			c.anonymousMax = max(c.anonymousMax, kib<<10)
		}
	}
}

func (c *cluster) metrics(n *harness.Node) string {
	response, err := n.Request("GET", "/metrics", "", nil)
	harness.Must(c.t, err)
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	harness.Must(c.t, err)
	return string(page)
}

// groupsNearlyFull reports whether a node uses 80 % of its 8 MiB for groups. Several nodes may have
// space again once they have spread the leadership of the groups.
func (c *cluster) groupsNearlyFull() bool {
	return slices.ContainsFunc(c.Nodes, func(n *harness.Node) bool {
		bytes, _ := strconv.ParseFloat(groupBytes.FindStringSubmatch(c.metrics(n))[1], 64)
		return bytes >= 0.8*(8<<20)
	})
}

// addCounters adds the budget's counters of a process that is about to end.
func (c *cluster) addCounters(n *harness.Node) {
	for _, m := range counter.FindAllStringSubmatch(c.metrics(n), -1) {
		value, _ := strconv.ParseFloat(m[2], 64)
		c.counters[m[1]] += value
	}
}
