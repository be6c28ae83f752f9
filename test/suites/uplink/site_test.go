//go:build uplink

package uplink

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"cairn/test/harness"
)

// site is a cairn cluster, which the tests manage with the command line.
type site struct {
	cluster
	*harness.Cluster
}

// newSite prepares a cluster whose nodes check retention every second.
func newSite(t testing.TB, nodes int) *site {
	const settings = "[kafka]\n\"log.retention.check.interval.ms\" = 1000\n"
	c := harness.NewCluster(t, harness.Config{Nodes: nodes, TOML: settings, Remote: true})
	s := &site{connect(t, c.Brokers()...), c}
	t.Cleanup(func() {
		if t.Failed() {
			status, _ := s.Any().Get("/api/v1/connectors/up")
			t.Logf("status: %s", status)
		}
	})
	return s
}

func startSite(t testing.TB, nodes int) *site {
	s := newSite(t, nodes)
	s.Start()
	return s
}

// do runs `cairn connect`.
func (s *site) do(args ...string) {
	s.t.Helper()
	s.CLI(append([]string{"connect"}, args...)...)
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
	harness.Eventually(s.t, "the connector", func() error {
		status.Tasks = nil
		out, err := s.Any().TryCLI("", "connect", "status", "up", "--json")
		if json.Unmarshal([]byte(out), &status) != nil || len(status.Tasks) != 1 || !ok(status.Tasks[0]) {
			return harness.Expect(false, "the status does not show %s: %s %v", what, out, err)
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
