//go:build ageing

package ageing

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"cairn/test/nodes/box"
)

const (
	cgroupBytes = 128_000_000
	// retryWindow compresses time: a node evicts state after seconds instead of minutes.
	retryWindow = 3 * time.Second
	startMax    = 3 * time.Minute
)

// cluster is the nodes under test. Only the test's own goroutine starts and kills them.
type cluster struct {
	t      *testing.T
	binary string
	nodes  []*box.Box

	kills        int
	slowestStart time.Duration
	anonymousMax int64              // bytes, over all samples
	counters     map[string]float64 // sums over the processes that have ended
}

func startCluster(t *testing.T, count int) *cluster {
	dir := t.TempDir()
	c := &cluster{t: t, binary: *binaryPath, counters: map[string]float64{}}
	if c.binary == "" {
		c.binary = filepath.Join(dir, "cairn")
		if out, err := exec.Command("go", "build", "-o", c.binary, "cairn/cmd/cairn").CombinedOutput(); err != nil {
			t.Fatalf("build cairn: %v\n%s", err, out)
		}
	}
	config := filepath.Join(dir, "cairn.toml")
	settings := fmt.Sprintf("[kafka]\n\"cairn.retry.window.ms\" = %d\n\"group.initial.rebalance.delay.ms\" = 0\n", retryWindow.Milliseconds())
	if err := os.WriteFile(config, []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	// $4 is the data directory, in `cairn start --data DIR`. A link beside it leads to its cgroup.
	enter := `echo $$ >"$4.cgroup/cgroup.procs" && exec "$@" --memory 64MiB --config "$0"`
	var err error
	if c.nodes, err = box.Join(c.binary, dir, count, "sh", "-c", enter, config); err != nil {
		t.Fatal(err)
	}
	for i, n := range c.nodes {
		if err := os.Symlink(newCgroup(t, i), n.Data()+".cgroup"); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(n.Kill)
		if err := n.Spawn(); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range c.nodes {
		c.awaitReady(n)
	}
	t.Cleanup(func() { c.showWarnings(dir) })
	return c
}

// newCgroup makes a control group with a memory limit, in either version of the kernel's cgroups.
func newCgroup(t *testing.T, number int) string {
	root, limit := "/sys/fs/cgroup/memory", "memory.limit_in_bytes"
	if _, err := os.Stat(root); err != nil {
		root, limit = "/sys/fs/cgroup", "memory.max"
	}
	dir := filepath.Join(root, fmt.Sprintf("cairn-ageing-%d-%d", os.Getpid(), number))
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatalf("this suite needs root and the memory controller of cgroups: %v", err)
	}
	t.Cleanup(func() { _ = os.Remove(dir) })
	if err := os.WriteFile(filepath.Join(dir, limit), []byte(strconv.Itoa(cgroupBytes)), 0); err != nil {
		t.Fatalf("limit the memory: %v", err)
	}
	return dir
}

func (c *cluster) awaitReady(n *box.Box) {
	ctx, cancel := context.WithTimeout(c.t.Context(), startMax)
	defer cancel()
	if err := n.Ready(ctx); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) addresses() (all []string) {
	for _, n := range c.nodes {
		all = append(all, n.Kafka)
	}
	return all
}

// crash kills the next node with SIGKILL and starts it again.
func (c *cluster) crash() {
	n := c.nodes[c.kills%len(c.nodes)]
	c.addCounters(n)
	n.Kill()
	c.kills++
	began := time.Now()
	if err := n.Spawn(); err != nil {
		c.t.Fatal(err)
	}
	c.awaitReady(n)
	c.slowestStart = max(c.slowestStart, time.Since(began))
}

var (
	anonymous  = regexp.MustCompile(`RssAnon:\s+(\d+) kB`)
	groupBytes = regexp.MustCompile(`(?m)^cairn_client_state_bytes\{kind="groups"\} (\S+)$`)
	counter    = regexp.MustCompile(`(?m)^cairn_(client_state_\w+_total\S+|transactional_ids_restored_total) (\S+)$`)
)

// sample fails the test if a node has ended by itself, as after an OOM kill, and notes its memory.
func (c *cluster) sample() {
	for _, n := range c.nodes {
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

func (c *cluster) metrics(n *box.Box) string {
	response, err := (&http.Client{Timeout: responseTimeout}).Get("http://" + n.HTTP + "/metrics")
	if err != nil {
		c.t.Fatalf("read the metrics: %v", err)
	}
	defer func() { _ = response.Body.Close() }()
	page, err := io.ReadAll(response.Body)
	if err != nil {
		c.t.Fatalf("read the metrics: %v", err)
	}
	return string(page)
}

// groupsNearlyFull reports whether a node uses 80 % of its 8 MiB for groups. Several nodes may have
// space again once they have spread the leadership of the groups.
func (c *cluster) groupsNearlyFull() bool {
	return slices.ContainsFunc(c.nodes, func(n *box.Box) bool {
		bytes, _ := strconv.ParseFloat(groupBytes.FindStringSubmatch(c.metrics(n))[1], 64)
		return bytes >= 0.8*(8<<20)
	})
}

// addCounters adds the budget's counters of a process that is about to end.
func (c *cluster) addCounters(n *box.Box) {
	for _, m := range counter.FindAllStringSubmatch(c.metrics(n), -1) {
		value, _ := strconv.ParseFloat(m[2], 64)
		c.counters[m[1]] += value
	}
}

// cairn runs a command against the first node, and returns its output and exit code.
func (c *cluster) cairn(args ...string) (string, int) {
	command := exec.CommandContext(c.t.Context(), c.binary, args...)
	n := c.nodes[0]
	command.Env = append(os.Environ(), "CAIRN_BOOTSTRAP="+n.Kafka, "CAIRN_HTTP="+n.HTTP, "CAIRN_SERVERS="+n.ZooKeeper)
	out, err := command.CombinedOutput()
	if exit := new(exec.ExitError); err != nil && !errors.As(err, &exit) {
		c.t.Fatal(err)
	}
	return string(out), command.ProcessState.ExitCode()
}

// showWarnings logs the last warnings and errors of the nodes after a failure.
func (c *cluster) showWarnings(dir string) {
	logs, _ := filepath.Glob(filepath.Join(dir, "*", "cairn.log"))
	for _, name := range logs {
		text, _ := os.ReadFile(name)
		var lines []string
		for line := range strings.Lines(string(text)) {
			if strings.Contains(line, "WARN") || strings.Contains(line, "ERROR") {
				lines = append(lines, line)
			}
		}
		if c.t.Failed() {
			c.t.Logf("%s:\n%s", name, strings.Join(lines[max(len(lines)-30, 0):], ""))
		}
	}
}
