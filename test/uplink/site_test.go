//go:build uplink

package uplink

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"cairn/test/nodes/box"
)

// site is a cairn cluster, which the tests manage with the command line.
type site struct {
	cluster
	nodes []*box.Box
}

// newSite prepares a cluster whose nodes check retention every second.
func newSite(t testing.TB, nodes int) *site {
	dir := directory(t)
	must(t, os.WriteFile(dir+"/cairn.toml", []byte("[kafka]\n\"log.retention.check.interval.ms\" = 1000\n"), 0o600))
	all, err := box.Join(work+"/cairn", dir, nodes, "env", "CAIRN_CLOCK=trusted", "CAIRN_CONFIG="+dir+"/cairn.toml")
	must(t, err)
	s := &site{nodes: all}
	var seeds []string
	for _, n := range all {
		seeds = append(seeds, n.Kafka)
		t.Cleanup(n.Kill)
		showOnFailure(t, logOf(n))
	}
	s.cluster = connect(t, seeds...)
	t.Cleanup(func() {
		if t.Failed() {
			status, _ := s.command("status", "up", "--json")
			t.Logf("status: %s", status)
		}
	})
	return s
}

func logOf(n *box.Box) string { return filepath.Join(filepath.Dir(n.Data()), "cairn.log") }

func startSite(t testing.TB, nodes int) *site {
	s := newSite(t, nodes)
	s.startNodes()
	return s
}

// startNodes starts the nodes that do not run, and waits until all are ready.
func (s *site) startNodes() {
	for _, n := range s.nodes {
		if !n.Running() {
			must(s.t, n.Spawn())
		}
	}
	for _, n := range s.nodes {
		must(s.t, n.Ready(within(s.t, patience)))
	}
}

// command runs `cairn connect` against the first node that runs.
func (s *site) command(args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	n := s.nodes[max(slices.IndexFunc(s.nodes, (*box.Box).Running), 0)]
	cmd := exec.CommandContext(ctx, work+"/cairn", slices.Concat([]string{"connect"}, args, []string{"--http", n.HTTP})...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("cairn connect %s: %w: %s", args[0], err, out)
	}
	return out, err
}

func (s *site) do(args ...string) {
	s.t.Helper()
	_, err := s.command(args...)
	must(s.t, err)
}

// createUplink creates the connector "up". It uses the plain listener unless the settings name another.
func (s *site) createUplink(name, topics string, settings ...string) {
	s.t.Helper()
	if !slices.Contains(settings, "bootstrap.servers="+secureAddress) {
		settings = append(settings, "bootstrap.servers="+wanAddress)
	}
	s.do(append([]string{"create", "up", "--type", "uplink", "site=" + name, "topics=" + topics}, settings...)...)
}

// taskStatus is a part of the status of a connector's task.
type taskStatus struct {
	Node     int
	State    string
	Counters struct {
		Lost, Repeated int
	}
	Details struct {
		BacklogBytes   int64 `json:"backlog_bytes"`
		BacklogRecords int64 `json:"backlog_records"`
		Lost           int   `json:"lost_records"`
		PossiblyTwice  int   `json:"possibly_twice_records"`
	}
}

// awaitStatus waits until the status of the connector "up" satisfies a condition, and returns it.
func (s *site) awaitStatus(what string, ok func(taskStatus) bool) taskStatus {
	s.t.Helper()
	var status struct{ Tasks []taskStatus }
	eventually(s.t, func() error {
		status.Tasks = nil
		out, err := s.command("status", "up", "--json")
		if json.Unmarshal(out, &status) != nil || len(status.Tasks) != 1 || !ok(status.Tasks[0]) {
			time.Sleep(400 * time.Millisecond) // each attempt starts a process
			return expect(false, "the status does not show %s: %s %v", what, out, err)
		}
		return nil
	})
	return status.Tasks[0]
}

func (s *site) awaitRunning() taskStatus {
	s.t.Helper()
	return s.awaitStatus("a running task", func(t taskStatus) bool { return t.State == "RUNNING" && t.Node > 0 })
}

// awaitDrained waits until nothing is left to send, and checks the counts of lost and repeated records.
func (s *site) awaitDrained(lost, possiblyTwice int) {
	s.t.Helper()
	s.awaitStatus(fmt.Sprintf("no backlog, %d lost and %d possibly repeated records", lost, possiblyTwice), func(t taskStatus) bool {
		return t.State == "RUNNING" && t.Details.BacklogRecords == 0 && t.Details.Lost == lost && t.Details.PossiblyTwice == possiblyTwice
	})
}
