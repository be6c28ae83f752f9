package services_test

import (
	"strings"
	"testing"

	v1 "cairn/engine/api"
)

var auditRows = []row{
	{ID: "signAudit", Path: "/topics/audited/audit", Want: statuses{401, 403, 403, 200}, Prepare: func(c *cluster) { createAudited(c.as("admin"), "audited") }},
	{ID: "getAuditKey", Path: "/audit/key", Want: statuses{401, 200, 200, 200}},
	{ID: "rotateAuditKey", Path: "/audit/key", Want: forAdmins(200)},
	{ID: "startAuditOrigins", Path: "/audit/origins", Want: forAdmins(200)},
	{ID: "getAudit", Path: "/topics/audited/audit", Want: statuses{401, 403, 403, 200}},
	{ID: "getAuditTree", Path: "/topics/audited/audit/0/tree", Want: statuses{401, 403, 403, 200}},
	{ID: "proveRecord", Path: "/topics/audited/audit/0/proof?offset=0", Want: statuses{401, 403, 403, 200}},
	{ID: "proveConsistency", Path: "/topics/audited/audit/0/consistency?from=1", Want: statuses{401, 403, 403, 200}},
}

// createAudited creates an audited topic with one record.
func createAudited(h client, topic string) {
	h.c.t.Helper()
	h.do("POST", "/topics", fields{"name": topic, "partition_count": 1, "settings": fields{"cairn.audit": "true"}}).want(201)
	h.awaitProduce(topic, 0).want(200)
}

func TestAuditRoutesNameWhatIsMissing(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	h := newCluster(t, clusterOptions{}).anonymous()
	h.do("GET", "/audit/key", nil).wantError(404, "no_audit_key")
	h.do("POST", "/topics", fields{"name": "plain"}).want(201)
	h.do("POST", "/topics/plain/audit", nil).wantError(409, "not_audited")
	h.do("GET", "/topics/plain/audit/0/tree", nil).wantError(409, "not_audited")
	missing := h.do("GET", "/topics/missing/audit", nil)
	if missing.wantError(404, "unknown_topic_or_partition"); !strings.Contains(string(missing.Body), "topic missing does not exist") {
		t.Errorf("%s", missing.Body)
	}
	if state := fetchJSON[v1.Audit](h, "GET", "/topics/plain/audit", nil); state.Enabled || len(state.Partitions) > 0 {
		t.Errorf("%+v", state)
	}

	createAudited(h, "t")
	state := fetchJSON[v1.Audit](h, "POST", "/topics/t/audit", nil)
	if !state.Enabled || state.Partitions[0].Size != 1 || !strings.HasPrefix(state.Key, "cairn-audit+") {
		t.Errorf("%+v", state)
	}
	h.do("GET", "/topics/t/audit/1/tree", nil).wantError(404, "unknown_topic_or_partition")
	for _, path := range []string{"proof?offset=1", "proof?offset=0&size=2", "consistency?from=2"} {
		h.do("GET", "/topics/t/audit/0/"+path, nil).wantError(404, "not_in_audit_tree")
	}
	if r := h.c.owner().do("GET", "/znodes?path=/cairn/secret/audit/key", nil); r.Status == 200 {
		t.Error("a ZooKeeper client can read the private key")
	}
}

func TestAnAuditTrailSurvivesBeingTurnedOffButNotItsTopic(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	h := newCluster(t, clusterOptions{}).anonymous()
	held := func() bool {
		return strings.Contains(string(h.c.owner().do("GET", "/znodes?path=/cairn/holds/topics/audit%2520trail", nil).Body), `\"t\"`)
	}
	sign := func() v1.AuditPartition {
		return fetchJSON[v1.Audit](h, "POST", "/topics/t/audit", nil).Partitions[0]
	}
	createAudited(h, "t")
	first := sign()
	eventually(t, "the hold exists", held)

	h.do("PATCH", "/topics/t/settings", fields{"set": fields{"cairn.audit": "false"}})
	eventually(t, "the hold is gone", func() bool { return !held() })
	h.awaitProduce("t", 0).want(200)
	h.do("POST", "/topics/t/audit", nil).wantError(409, "not_audited")
	h.do("PATCH", "/topics/t/settings", fields{"set": fields{"cairn.audit": "true"}})
	if again := sign(); again.Origin != first.Origin || again.Size != 2 {
		t.Errorf("%+v follows %+v", again, first)
	}

	h.do("DELETE", "/topics/t", nil).want(204)
	eventually(t, "the topic can be created again", func() bool {
		return h.do("POST", "/topics", fields{"name": "t", "settings": fields{"cairn.audit": "true"}}).Status == 201
	})
	if other := sign(); other.Origin == first.Origin || other.Size != 0 || other.Previous != nil {
		t.Errorf("%+v follows %+v", other, first)
	}
}
