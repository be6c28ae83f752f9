package services_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/api"
	"cairn/engine/services/httpapi/adminapi"
	"cairn/engine/services/httpapi/nodeapi"
)

var adminRows = []row{
	{ID: "getSecurity", Path: "/security", Want: forViewers},
	{ID: "enableSecurity", Path: "/security/policy", Body: fields{"dry_run": true}, Want: forAdmins(200)},
	{ID: "disableSecurity", Path: "/security/policy", Want: forAdmins(409)},
	{ID: "rotateCA", Path: "/ca/rotation", Body: fields{"step": "cancel"}, Want: forAdmins(200)},
	{ID: "getScrub", Path: "/scrub", Want: forViewers},
	{ID: "startScrub", Path: "/scrub", Want: forAdmins(200)},
	{ID: "listStrayLogs", Path: "/stray-logs", Want: forAdmins(200)},
	{ID: "exportStrayLog", Path: "/stray-logs/roles-0/records", Want: forAdmins(404)},
	{ID: "deleteStrayLog", Path: "/stray-logs/roles-0", Want: forAdmins(404)},
	{ID: "getClusterTime", Path: "/cluster/time", Want: forViewers},
	{ID: "setClusterTime", Path: "/cluster/time", Body: fields{"time_ms": "1"}, Want: forAdmins(409)},
	{ID: "confirmClusterTime", Path: "/cluster/time/confirm", Body: fields{"time_ms": "1"}, Want: forAdmins(409)},
	{ID: "downloadBackup", Path: "/backup?unencrypted=true", Want: forAdmins(200)},
	{ID: "restoreBackup", Path: "/restore", Body: "not a backup", Want: forAdmins(400)},
	{ID: "restoreTopic", Path: "/restore/topic?topic=a&as=b", Body: "not a backup", Want: forAdmins(400)},
	{ID: "checkImport", Path: "/restore/import/check", Body: "not a backup", Want: forAdmins(400)},
	{ID: "importTopics", Path: "/restore/import/topics?complete_at=0", Body: "not a backup", Want: forAdmins(400)},
	{ID: "importRecords", Path: "/restore/import/records?run=x", Body: "not a backup", Want: forAdmins(400)},
	{ID: "settleImport", Path: "/restore/import/settle?run=x", Body: "not a backup", Want: forAdmins(409)},
	{ID: "finishImport", Path: "/restore/import/finish?run=x", Body: "not a backup", Want: forAdmins(409)},
	{ID: "cancelRestore", Path: "/restore", Want: forAdmins(409)},
}

func TestSecurityPolicyAndCARotation(t *testing.T) {
	t.Parallel()
	c := newCluster(t, clusterOptions{})
	h := c.owner()
	h.do("PUT", "/security/policy", fields{}).wantError(409, "conflict") // there is no admin
	c.createUser("admin", "admin", false)
	legacy := must(kgo.NewClient(kgo.SeedBrokers(c.node(1).Addresses()["kafka"].String()), kgo.ClientID("legacy")))(t)
	defer legacy.Close()
	must(kadm.NewClient(legacy).ListTopics(t.Context()))(t)
	change := fetchJSON[api.SecurityChange](h, "PUT", "/security/policy", fields{})
	if change.Applied || !slices.ContainsFunc(change.Refused, func(r api.RefusedClient) bool { return r.ClientID == "legacy" && r.Node == 1 }) {
		t.Fatalf("%+v", change)
	}
	for _, step := range []struct {
		method string
		body   any
		want   string
	}{{"PUT", fields{"transition": true}, "transition"}, {"PUT", fields{"force": true}, "required"}, {"DELETE", nil, "off"}} {
		change := fetchJSON[api.SecurityChange](h, step.method, "/security/policy", step.body)
		status := fetchJSON[adminapi.SecurityStatus](h, "GET", "/security", nil)
		if !change.Applied || *status.Policy != change.Policy || string(status.Nodes[0].ACLs) != step.want {
			t.Fatalf("%v: %+v, %+v", step, change, status)
		}
	}

	h.do("POST", "/users/admin/certificates", nil).want(201)
	begun := fetchJSON[api.CARotation](h, "POST", "/ca/rotation", fields{"step": "begin"})
	h.do("POST", "/ca/rotation", fields{"step": "finish"}).wantError(409, "conflict")
	finished := fetchJSON[api.CARotation](h, "POST", "/ca/rotation", fields{"step": "finish", "force": true})
	if !slices.Equal(begun.Reissue, []string{"admin"}) || finished.Current != begun.Next || finished.Retired != begun.Current ||
		finished.PEM != fetchJSON[nodeapi.ClusterCA](h, "GET", "/ca", nil).PEM {
		t.Fatalf("%+v, %+v", begun, finished)
	}
}

func TestRestoreAndScrub(t *testing.T) {
	t.Parallel()
	source, target := newCluster(t, clusterOptions{}).owner(), newCluster(t, clusterOptions{})
	name, topic := source.newTopic(1, nil)
	source.produceNumbers(topic, 0, 3)
	file := source.do("POST", "/backup?unencrypted=true", nil).want(200).Body

	h := target.owner()
	target.anonymous().do("POST", "/restore", file).wantError(403, "forbidden")
	if p := h.do("POST", "/restore", []byte("age-encryption.org/v1\n")).wantError(400, "invalid_request"); !strings.Contains(p.Message, "is encrypted") {
		t.Errorf("an encrypted backup is refused with: %s", p.Message)
	}
	h.do("POST", "/restore", file[:len(file)-1]).wantError(400, "invalid_request")
	target.anonymous().do("DELETE", "/restore", nil).wantError(403, "forbidden")
	h.do("DELETE", "/restore", nil).want(204)
	h.do("POST", "/scrub", fields{"topic": name}).wantError(400, "invalid_request")
	h.do("POST", "/restore?keep_expired=true", file).want(200)
	if got, want := h.retry("GET", topic+"/export", nil).want(200).Body, source.do("GET", topic+"/export", nil).Body; !bytes.Equal(got, want) {
		t.Fatalf("restored %s, want %s", got, want)
	}

	h.do("POST", "/scrub", nil).want(200)
	awaitJSON(h, "/scrub", func(s api.ScrubStatus) bool {
		n := s.Nodes[0]
		return n.Passes == 1 && n.Bytes > 0 && n.CompletedMs > 0 && len(n.Damage) == 0
	})
}
