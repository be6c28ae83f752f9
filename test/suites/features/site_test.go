//go:build features

package features

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"filippo.io/age"

	"cairn/test/bench/measure"
	"cairn/test/card"
	"cairn/test/harness"
)

// site is the cluster in which the scripts of one row run.
type site struct {
	*harness.Cluster
	b     *testing.B
	all   []*harness.Node // includes the node of the remote cluster
	cards []*card.Card    // slow only while a script is timed
	env   []string
}

func startSite(b *testing.B, r row, size int, onCards bool) *site {
	cfg := harness.Config{Nodes: *nodes}
	if onCards {
		cfg.Nodes = 3
	}
	s := &site{b: b, Cluster: harness.NewCluster(b, cfg)}
	identity, err := age.GenerateHybridIdentity()
	harness.Must(b, err)
	s.File("backup.key", identity.String())
	mqtt := make([]string, len(s.Nodes))
	for i, n := range s.Nodes {
		n.Configure(strings.NewReplacer("$HOME", s.Dir, "$RECIPIENT", identity.Recipient().String()).Replace(r.toml))
		if r.mqtt {
			mqtt[i] = harness.Address(b)
			n.AddFlags("--mqtt-listen", mqtt[i])
		}
		if r.registry {
			n.AddFlags("--schema-registry-listen", harness.Address(b))
		}
		if onCards {
			s.mountCard(n)
		}
	}
	s.Start()
	s.all = slices.Clone(s.Nodes)
	s.env = []string{
		harness.Path(b), "N=" + strconv.Itoa(size), "KAFKA=" + s.Any().Kafka, "API=http://" + s.Any().HTTP + "/api/v1",
		"MQTT=mqtt://" + mqtt[0], "FREE=" + harness.Address(b), "SINK=" + startSink(b),
	}
	if r.remote {
		remote := harness.StartCluster(b, harness.Config{Name: "remote"}).Any()
		s.all = append(s.all, remote)
		s.env = append(s.env, "REMOTE="+remote.Kafka)
	}
	return s
}

func (s *site) mountCard(n *harness.Node) {
	harness.Must(s.b, os.Remove(n.Dir))
	c, err := card.Mount(n.Dir, card.Model{})
	harness.Must(s.b, err)
	s.cards = append(s.cards, c)
	s.b.Cleanup(func() {
		n.Kill()
		harness.Must(s.b, c.SetModel(card.Model{}), c.Close())
	})
}

// startSink returns the URL of a server that discards what is posted to it. A GET request with the
// parameter lines waits until that many further lines have been posted.
func startSink(b *testing.B) string {
	posted := make(chan int, 1<<16) // the lines of each request
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			body, _ := io.ReadAll(r.Body)
			posted <- bytes.Count(body, []byte("\n"))
			return
		}
		for missing, _ := strconv.Atoi(r.FormValue("lines")); missing > 0; {
			select {
			case lines := <-posted:
				missing -= lines
			case <-r.Context().Done():
				return
			}
		}
	}))
	b.Cleanup(server.Close)
	return server.URL
}

func (s *site) kill() {
	for _, n := range s.all {
		n.Cluster.Kill(n)
	}
}

func (s *site) run(script string, run int) *os.ProcessState {
	cmd := s.Any().Command(harness.Within(s.b, time.Minute), "bash", "-euo", "pipefail", "-c", functions+script)
	cmd.Env = append(append(cmd.Env, s.env...), "RUN="+strconv.Itoa(run))
	var errs strings.Builder
	cmd.Stderr = &errs
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // a timeout ends the script's commands too
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	if err := cmd.Run(); err != nil {
		s.b.Fatalf("%s: %v\n%.2000s", script, err, &errs)
	}
	return cmd.ProcessState
}

// add runs a script, and appends what it has taken to c.
func (s *site) add(c *cost, script string, run int) {
	s.setModel(card.A1)
	before, cpu, began := s.counters(), s.cpu(), time.Now()
	state := s.run(script, run)
	c.wall = append(c.wall, time.Since(began).Seconds()*1000)
	c.cpu = append(c.cpu, (s.cpu()-cpu+state.UserTime()+state.SystemTime()).Seconds()*1000)
	var sum counters
	for i, after := range s.counters() {
		sum.flushes = max(sum.flushes, after.flushes-before[i].flushes)
		sum.requests += after.requests - before[i].requests
	}
	c.flushes = append(c.flushes, sum.flushes)
	c.requests = append(c.requests, sum.requests)
	s.setModel(card.Model{})
}

func (s *site) setModel(model card.Model) {
	for _, c := range s.cards {
		harness.Must(s.b, c.SetModel(model))
	}
}

// cpu returns the CPU time of the nodes, and of their running and ended child processes.
func (s *site) cpu() (sum time.Duration) {
	for _, n := range s.all {
		own, err := measure.CPU(n.PID())
		stat, unread := os.ReadFile(fmt.Sprintf("/proc/%d/stat", n.PID()))
		harness.Must(s.b, err, unread)
		sum += own
		_, after, _ := strings.Cut(string(stat), ") ")
		for _, field := range strings.Fields(after)[13:15] { // cutime and cstime, in hundredths of a second
			ticks, _ := strconv.Atoi(field)
			sum += time.Duration(ticks) * 10 * time.Millisecond
		}
		lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", n.PID()))
		for _, list := range lists {
			children, _ := os.ReadFile(list) // the thread may have ended
			for child := range strings.FieldsSeq(string(children)) {
				pid, _ := strconv.Atoi(child)
				running, _ := measure.CPU(pid)
				sum += running
			}
		}
	}
	return sum
}

// counters are sums of a node's metrics.
type counters struct{ flushes, requests float64 }

func (s *site) counters() []counters {
	all := make([]counters, len(s.all))
	for i, n := range s.all {
		resp, err := n.Request(http.MethodGet, "/metrics", "", nil)
		harness.Must(s.b, err)
		metrics, err := io.ReadAll(resp.Body)
		harness.Must(s.b, err, resp.Body.Close(), harness.Expect(resp.StatusCode == http.StatusOK, "the metrics have the status %d", resp.StatusCode))
		for line := range strings.SplitSeq(string(metrics), "\n") {
			value, _ := strconv.ParseFloat(line[strings.LastIndexByte(line, ' ')+1:], 64)
			switch line[:max(strings.IndexAny(line, "{ "), 0)] {
			case "cairn_syncer_flushes_total": // includes the commit journal and the raft log
				all[i].flushes += value
			case "cairn_kafka_requests_total", "cairn_zookeeper_requests_total":
				all[i].requests += value
			}
		}
	}
	return all
}
