package services_test

import (
	"bytes"
	"errors"
	"io"
	"net/url"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	v1 "cairn/engine/api"
	"cairn/engine/node"
	"cairn/engine/servicekit/route"
	"cairn/engine/services/httpapi/nodeapi"
	"cairn/engine/storage/backup/archive"
)

var (
	forViewers = statuses{401, 403, 200, 200}
	// The admin's requests about nodes are invalid on purpose, because valid ones would restart the node.
	forAdmins = func(status int) statuses { return statuses{401, 403, 403, status} }
)

var nodeRows = []row{
	{ID: "getCluster", Path: "/cluster", Want: forViewers},
	{ID: "getDoctor", Path: "/doctor", Want: forViewers},
	{ID: "listResolvedFindings", Path: "/findings/resolved", Want: forViewers},
	{ID: "getMachine", Path: "/machine", Want: forViewers},
	{ID: "getMetricHistory", Path: "/machine/history", Want: forViewers},
	{ID: "listMachines", Path: "/machines", Want: forViewers},
	{ID: "listClients", Path: "/clients", Want: statuses{401, 200, 200, 200}},
	{ID: "getClientSettings", Path: "/clients/java", Want: statuses{401, 200, 200, 200}},
	{ID: "getCA", Path: "/ca", Want: statuses{200, 200, 200, 200}},
	{ID: "getAppliance", Path: "/appliance", Want: statuses{401, 403, 404, 404}},
	{ID: "getApplianceLog", Path: "/appliance/log", Want: forAdmins(404)},
	{ID: "getApplianceLicences", Path: "/appliance/licences", Want: statuses{401, 403, 404, 404}},
	{ID: "updateAppliance", Path: "/appliance/update", Body: "x", Want: forAdmins(404)},
	{ID: "getApplianceSettings", Path: "/appliance/settings", Want: forAdmins(404)},
	{ID: "setApplianceSettings", Path: "/appliance/settings", Body: fields{"text": ""}, Want: forAdmins(404)},
	{ID: "getApplianceNetwork", Path: "/appliance/network", Want: forAdmins(404)},
	{ID: "setApplianceNetwork", Path: "/appliance/network", Body: fields{}, Want: forAdmins(404)},
	{ID: "confirmApplianceSettings", Path: "/appliance/settings/confirmation", Want: forAdmins(404)},
	{ID: "rebootAppliance", Path: "/appliance/reboot", Want: forAdmins(404)},
	{ID: "powerOffAppliance", Path: "/appliance/power-off", Want: forAdmins(404)},
	{ID: "resetAppliance", Path: "/appliance/reset", Body: fields{"keep_settings": true}, Want: forAdmins(404)},
	{ID: "listApplianceDisks", Path: "/appliance/disks", Want: forAdmins(404)},
	{ID: "moveAppliance", Path: "/appliance/disks/move", Body: fields{"purpose": "data", "disk": "sda"}, Want: forAdmins(404)},
	{ID: "addAppliancePeer", Path: "/appliance/peers", Body: fields{"address": "127.0.0.1"}, Want: forAdmins(404)},
	{ID: "reachFromAppliance", Path: "/appliance/reach", Body: fields{"address": ""}, Want: forAdmins(404)},
	{ID: "encryptAppliance", Path: "/appliance/encryption", Body: fields{"recovery_key": ""}, Want: forAdmins(404)},
	{ID: "getClusterEncryption", Path: "/cluster/encryption", Want: statuses{401, 403, 200, 200}},
	{ID: "findNewMachines", Path: "/cluster/new-machines", Want: forAdmins(409)},
	{ID: "blinkNewMachine", Path: "/cluster/new-machines/blink", Body: fields{"address": "", "fingerprint": ""}, Want: forAdmins(409)},
	{ID: "adoptNewMachine", Path: "/cluster/new-machines/adoption", Body: fields{"machine": fields{"address": "", "fingerprint": ""}}, Want: forAdmins(409)},
	{ID: "setApplianceTime", Path: "/appliance/time", Body: fields{"time_ms": 1}, Want: forAdmins(404)},
	{ID: "forgetUnlockKeys", Path: "/cluster/encryption/9", Want: forAdmins(204)},
	{ID: "getRebalance", Path: "/rebalance", Want: forViewers},
	{ID: "acknowledgeLockout", Path: "/lockouts/till/acknowledge", Want: forAdmins(204)},
	{ID: "acknowledgeTrims", Path: "/trims/acknowledge", Want: forAdmins(204)},
	{ID: "setRebalance", Path: "/rebalance", Body: fields{"paused": false}, Want: forAdmins(204)},
	{ID: "planRecovery", Path: "/cluster/recovery", Want: forAdmins(409)},
	{ID: "recoverCluster", Path: "/cluster/recovery", Body: fields{"off": []int{}}, Want: forAdmins(409)},
	{ID: "rejoinCluster", Path: "/cluster/rejoin", Want: forAdmins(409)},
	{ID: "inviteNodes", Path: "/cluster/invitation", Body: fields{"address": 1}, Want: forAdmins(400)},
	{ID: "joinCluster", Path: "/cluster/join", Body: fields{"address": "127.0.0.1:1", "secret": "invalid"}, Want: forAdmins(400)},
	{ID: "removeNode", Path: "/cluster/nodes/9", Want: forAdmins(404)},
	{ID: "evictNode", Path: "/cluster/nodes/1/eviction", Want: forAdmins(409)},
	{ID: "promoteNode", Path: "/cluster/nodes/1/promotion", Want: forAdmins(204)},
	{ID: "reconfigureCluster", Path: "/cluster/reconfiguration", Body: fields{"leaving": "9"}, Want: forAdmins(409)},
	{ID: "getJoinSecret", Path: "/cluster/secret", Want: forAdmins(409)},
	{ID: "rotateJoinSecret", Path: "/cluster/secret/rotation", Want: forAdmins(409)},
	{ID: "generateRecoveryKey", Path: "/recovery-keys", Want: forAdmins(200)},
	{ID: "transferLeadership", Path: "/cluster/leader", Body: fields{"node": 1}, Want: forAdmins(204)},
	{ID: "drainNode", Path: "/cluster/drain", Want: forAdmins(409)},
	{ID: "cancelDrain", Path: "/cluster/drain", Want: forAdmins(409)},
	{ID: "listUsers", Path: "/users", Want: forAdmins(200)},
	{ID: "createUser", Path: "/users", Body: fields{"name": "carol", "password": password}, Want: forAdmins(201)},
	{ID: "getUser", Path: "/users/bob", Want: forAdmins(200)},
	{ID: "updateUser", Path: "/users/bob", Body: fields{"role": "none"}, Want: forAdmins(200)},
	{ID: "issueCertificate", Path: "/users/alice/certificates", Want: forAdmins(201)},
	{ID: "deleteUser", Path: "/users/dave", Want: forAdmins(204), Prepare: func(c *cluster) { c.createUser("dave", "", false) }},
}

func withoutKafka(_ int, cfg *node.Config, _ *node.Deps) { cfg.Kafka = nil }

func (h client) clusterStatus() (s v1.ClusterStatus) {
	h.c.t.Helper()
	h.do("GET", "/cluster", nil).want(200).into(&s)
	return s
}

func TestManagingUsers(t *testing.T) {
	c := securedCluster(t)
	admin, name := c.as("admin"), "ops/"+newZnode()[1:]+" é"
	path := "/users/" + url.PathEscape(name)
	admin.do("POST", "/users", fields{"name": name, "password": "short"}).wantError(400, "invalid_request")
	admin.do("POST", "/users", fields{"name": " padded", "password": password}).wantError(400, "invalid_request")
	admin.do("PATCH", path, fields{"role": "admin"}).wantError(404, "user_not_found")
	var u v1.User
	if admin.do("POST", "/users", fields{"name": name, "password": password}).want(201).into(&u); u.Name != name || u.Role != "none" || u.ZooKeeper {
		t.Errorf("%+v", u)
	}
	admin.do("POST", "/users", fields{"name": name, "password": password}).wantError(409, "user_exists")
	c.as(name).do("GET", "/cluster", nil).wantError(403, "forbidden")

	admin.do("PATCH", path, fields{"role": "viewer", "zookeeper": true}).wantError(400, "invalid_request")
	if admin.do("PATCH", path, fields{"role": "viewer", "zookeeper": true, "password": "another one"}).want(200).into(&u); u.Role != "viewer" || !u.ZooKeeper {
		t.Errorf("%+v", u)
	}
	c.as(name).do("GET", "/cluster", nil).wantError(401, "unauthenticated")
	changed := client{c: c, node: 1, user: name, password: "another one"}
	changed.do("GET", "/cluster", nil).want(200)
	if admin.do("PATCH", path, fields{"zookeeper": false}).want(200).into(&u); u.Role != "viewer" || u.ZooKeeper {
		t.Errorf("%+v", u)
	}
	var page route.Page[v1.User]
	if admin.do("GET", "/users?limit=2", nil).want(200).into(&page); len(page.Items) != 2 || page.Items[0].Name >= page.Items[1].Name || page.Next == "" {
		t.Errorf("%+v", page)
	}
	admin.do("DELETE", path, nil).want(204)
	admin.do("DELETE", path, nil).wantError(404, "user_not_found")
	changed.do("GET", "/cluster", nil).wantError(401, "unauthenticated")
}

func TestHistoryShowsTraffic(t *testing.T) {
	skipIfShort(t)
	c := newCluster(t, clusterOptions{})
	record := &kgo.Record{Topic: "t", Value: make([]byte, 1000)}
	if err := c.kafka(kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(-1)).ProduceSync(t.Context(), record).FirstErr(); err != nil {
		t.Fatal(err)
	}
	c.anonymous().createZnode("/a", "")
	c.anonymous().getZnode("/a")
	for _, name := range []string{"kafka_received_bytes", "kafka_received_records", "kafka_produce_p99", "zookeeper_reads", "zookeeper_write_p99", "disk_used"} {
		eventually(t, "the history has "+name, func() bool {
			var h nodeapi.MetricHistory
			c.anonymous().do("GET", "/machine/history", nil).want(200).into(&h)
			values := h.Series[slices.IndexFunc(h.Series, func(s nodeapi.MetricSeries) bool { return s.Name == name })].Values
			return len(values) == len(h.Times) && slices.ContainsFunc(values, func(v *float32) bool { return v != nil && *v > 0 })
		})
	}
	var m nodeapi.NodeMachine
	if c.anonymous().do("GET", "/machine", nil).want(200).into(&m); len(m.Disks) == 0 || m.Disks[0].Total == 0 {
		t.Errorf("%+v", m)
	}
}

func TestBackupIsACompleteArchive(t *testing.T) {
	skipIfShort(t)
	c := openCluster(t)
	c.anonymous().do("POST", "/backup?unencrypted=true", nil).wantError(403, "forbidden")
	c = newCluster(t, clusterOptions{})
	if err := c.kafka(kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(-1)).ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("precious")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	r := must(archive.Open(bytes.NewReader(c.owner().do("POST", "/backup?unencrypted=true", nil).want(200).Body), 16<<20))(t)
	must(io.Copy(io.Discard, r.Tree()))(t)
	found := false
	for {
		_, batches, err := r.Next()
		if errors.Is(err, io.EOF) && found {
			return
		} else if err != nil {
			t.Fatal(err)
		}
		found = found || bytes.Contains(batches, []byte("precious"))
	}
}

func TestManagingNodes(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, clusterOptions{Nodes: 3})
	h := c.anonymous()
	eventually(t, "all nodes are described", func() bool {
		s := h.clusterStatus()
		return s.Quorum && s.Ready && len(s.Nodes) == 3 && !slices.ContainsFunc(s.Nodes, func(n v1.ClusterNode) bool { return n.Summary == nil })
	})
	eventually(t, "node 2 leads", func() bool {
		return h.do("PUT", "/cluster/leader", fields{"node": 2}).Status == 204 && h.clusterStatus().Leader == 2
	})
	eventually(t, "rebalancing is paused", func() bool {
		var s nodeapi.RebalanceStatus
		h.do("PUT", "/rebalance", fields{"paused": true})
		h.on(3).do("GET", "/rebalance", nil).into(&s)
		return s.Paused
	})
	eventually(t, "the cluster invites", func() bool {
		var invitation v1.ClusterInvitation
		h.do("POST", "/cluster/invitation", nil).into(&invitation)
		return invitation.Secret != "" && invitation.Address != ""
	})
	c.stop(3)
	eventually(t, "node 3 is removed", func() bool {
		return h.do("DELETE", "/cluster/nodes/3", nil).Status < 300 || len(h.clusterStatus().Nodes) == 2
	})
}

func TestStatusWorksWithoutAQuorum(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, clusterOptions{Nodes: 3, Users: true})
	c.stop(2)
	c.stop(3)
	h := c.anonymous().loggedIn("admin")
	eventually(t, "the quorum is reported as lost", func() bool {
		s := h.clusterStatus()
		return !s.Quorum && !s.Ready && s.Problem != "" && len(s.Nodes) == 3 && s.Nodes[0].Summary != nil
	})
	var report v1.DoctorReport
	if h.do("GET", "/doctor", nil).want(200).into(&report); report.Healthy || report.Findings[0].Grade != "bad" {
		t.Errorf("%+v", report)
	}
	h.do("GET", "/machine/history", nil).want(200)
	h.do("GET", "/znodes?path=/", nil).wantError(503, "unavailable")
	h.do("DELETE", "/users/bob", nil).wantError(503, "unavailable")
}
