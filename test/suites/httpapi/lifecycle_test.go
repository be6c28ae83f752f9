//go:build httpapi

package httpapi

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"cairn/test/harness"
)

type invitation struct{ Secret, Address string }

// invite turns a standalone node into a cluster, if necessary.
func (n *node) invite() (i invitation) {
	body := fmt.Sprintf(`{"address":%q,"listen":%[1]q}`, harness.Address(n.t))
	harness.Until(n.t, "the node has restarted", func() bool {
		n.await("POST", "/cluster/invitation", body, &i)
		return i.Secret != ""
	})
	return i
}

func joining(t *testing.T, i invitation) string {
	listen := harness.Address(t)
	_, port, _ := net.SplitHostPort(listen)
	return fmt.Sprintf(`{"address":%q,"secret":%q,"listen":%q,"port":%s}`, i.Address, i.Secret, listen, port)
}

func (n *node) awaitMembers(count int) {
	type member struct {
		State string
		Alive bool
	}
	harness.Until(n.t, fmt.Sprint("the cluster has ", count, " members"), func() bool {
		var s struct {
			Ready bool
			Nodes []member
		}
		n.await("GET", "/cluster", "", &s)
		return s.Ready && len(s.Nodes) == count && !slices.ContainsFunc(s.Nodes, func(m member) bool { return !m.Alive || m.State == "joining" })
	})
}

func TestDraining(t *testing.T) {
	first, second := newNode(t).start(), newNode(t).start()
	second.await("POST", "/cluster/join", joining(t, first.invite()), nil)
	second.awaitMembers(2)
	second.await("POST", "/topics", `{"name":"kept","partition_count":2,"replication_factor":1}`, nil)
	second.await("POST", "/topics/kept/records", `{"records":[{"partition":0,"value":{"text":"precious"}},{"partition":1,"value":{"text":"precious"}}]}`, nil)
	second.want(200, "POST", "/cluster/drain", "")
	second.want(204, "DELETE", "/cluster/drain", "")
	harness.Until(t, "the node has left", func() bool {
		return strings.Contains(second.want(200, "POST", "/cluster/drain", ""), `"left":true`)
	})
	second.want(409, "DELETE", "/cluster/drain", "")
	second.Kill()
	first.awaitMembers(1)
	if export := first.want(200, "GET", "/topics/kept/export", ""); strings.Count(export, "precious") != 2 {
		t.Error(export)
	}
}

func TestJoiningAndEvicting(t *testing.T) {
	first, second, third := newNode(t).start(), newNode(t).start(), newNode(t).start()
	first.want(201, "POST", "/znodes", `{"path":"/kept","data":{"text":"precious"}}`)
	old := first.invite()
	second.await("POST", "/cluster/join", joining(t, old), nil)
	second.awaitMembers(2)
	var znode struct{ Data struct{ Text string } }
	if second.await("GET", "/znodes?path=/kept", "", &znode); znode.Data.Text != "precious" {
		t.Errorf("%+v", znode)
	}
	if machine := first.want(200, "GET", "/machine?node=2", ""); !strings.Contains(machine, second.Dir) {
		t.Error(machine)
	}

	second.Cluster.Kill()
	first.await("POST", "/cluster/nodes/2/eviction", "", nil)
	first.awaitMembers(1)
	current := first.invite()
	if current.Secret == old.Secret {
		t.Fatal("the evicted node knows the join secret")
	}
	third.want(409, "POST", "/cluster/join", joining(t, old))
	third.await("POST", "/cluster/join", joining(t, current), nil)
	third.awaitMembers(2)
}

func TestANodeWithoutAClusterSaysWhatItWaitsFor(t *testing.T) {
	secret := harness.File(t, "secret", newNode(t).start().invite().Secret)
	n := newNode(t, "--secret-file", secret, "--expect", "3", "--link-listen", harness.Address(t), "--join", harness.Address(t))
	harness.Must(t, n.Spawn())
	harness.Until(t, "the HTTP port is open", func() bool { status, _ := n.call("GET", "/cluster", ""); return status != 0 })
	for _, r := range [][2]string{{"GET", "/cluster"}, {"GET", "/topics"}, {"POST", "/session"}} {
		if problem := n.want(503, r[0], r[1], ""); !strings.Contains(problem, `"code":"unavailable"`) || !strings.Contains(problem, "it waits for") {
			t.Error(problem)
		}
	}
}

func TestTheFirstRequestWaitsForItsCoordinator(t *testing.T) {
	n := newNode(t).start()
	n.want(404, "GET", "/groups/first", "")
	n.want(404, "GET", "/transactions/first", "")
}

// fill creates the topic sensors with awkward records, a group and a znode.
func (n *node) fill() {
	n.t.Helper()
	n.want(201, "POST", "/topics", `{"name":"sensors","partition_count":2,"settings":{"retention.ms":"-1"}}`)
	n.await("POST", "/topics/sensors/records", `{"records":[
		{"partition":0,"key":{"text":"boiler"},"value":{"text":"{\"temperature\":9007199254740993}"},"timestamp_ms":"1700000000000"},
		{"partition":0,"key":{"base64":"/wA="},"value":{"text":""},"headers":[{"key":{"text":"a"},"value":{"base64":"gA=="}},{"key":{"text":"a"}}]},
		{"partition":1,"key":{"text":""},"tombstone":true},
		{"partition":1,"value":{"text":"=1+1 <b>\u001b\u2028\r\né"}}]}`, nil)
	n.await("POST", "/groups/dashboard/reset", `{"to":"latest","topics":[{"topic":"sensors"}]}`, nil)
	n.want(201, "POST", "/znodes", `{"path":"/kept","data":{"text":"precious"}}`)
}

// records returns the records of the topic sensors, as the command line reads them.
func (n *node) records() string {
	n.t.Helper()
	out, _ := n.shell("cairn consume sensors --to-end --json")
	if strings.Count(out, "\n") != 4 {
		n.t.Fatalf("want 4 records:\n%s", out)
	}
	return out
}

func TestTheCommandLineReadsWhatTheAPIWrites(t *testing.T) {
	source := newNode(t).start()
	source.fill()
	source.becomeAdmin()
	want := source.records()

	imported := newNode(t).start()
	imported.Cluster.File("sensors.jsonl", source.want(200, "GET", "/topics/sensors/export", ""))
	imported.shell("cairn topic create sensors --partitions 2 --config retention.ms=-1; cairn produce sensors --file sensors.jsonl")
	if got := imported.records(); got != want {
		t.Errorf("imported:\n%swant:\n%s", got, want)
	}

	restored := newNode(t).start()
	restored.Cluster.File("backup.cairn", source.want(200, "POST", "/backup?unencrypted=true", ""))
	restored.shell("cairn restore backup.cairn")
	if got := restored.records(); got != want {
		t.Errorf("restored:\n%swant:\n%s", got, want)
	}
	restored.User = harness.Admin
	for path, want := range map[string]string{"/znodes?path=/kept": "precious", "/groups/dashboard": "sensors"} {
		harness.Until(t, path+" is restored", func() bool {
			status, got := restored.call("GET", path, "")
			return status == 200 && strings.Contains(got, want)
		})
	}
}
