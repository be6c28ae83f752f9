package services_test

import (
	"strings"
	"testing"

	v1 "cairn/engine/api"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/jute"
	"cairn/engine/node"
)

// The registry is disabled in the table's cluster, so an admin's changes get 409.
var registryRows = []row{
	{ID: "getSchemaRegistry", Path: "/schemas", Want: statuses{401, 200, 200, 200}},
	{ID: "alterSchemaRegistry", Path: "/schemas", Body: fields{"mode": "READONLY"}, Want: forAdmins(409)},
	{ID: "getSchemaByID", Path: "/schemas/ids/1", Want: statuses{401, 404, 404, 404}},
	{ID: "getSchemaByGUID", Path: "/schemas/guids/unknown", Want: statuses{401, 404, 404, 404}},
	{ID: "getSubject", Path: "/schemas/subjects/s", Want: forAdmins(404)},
	{ID: "alterSubject", Path: "/schemas/subjects/s", Body: fields{"compatibility": "FULL"}, Want: forAdmins(409)},
	{ID: "deleteSubject", Path: "/schemas/subjects/s", Want: forAdmins(409)},
	{ID: "checkSchema", Path: "/schemas/subjects/s/check", Body: fields{"schema": `"int"`}, Want: forAdmins(200)},
	{ID: "registerSchema", Path: "/schemas/subjects/s/versions", Body: fields{"schema": `"int"`}, Want: forAdmins(409)},
	{ID: "getSchemaVersion", Path: "/schemas/subjects/s/versions/latest", Want: forAdmins(404)},
	{ID: "deleteSchemaVersion", Path: "/schemas/subjects/s/versions/1", Want: forAdmins(409)},
}

func TestSchemaIsRegisteredAndDeleted(t *testing.T) {
	t.Parallel()
	h := newCluster(t, clusterOptions{Configure: func(_ int, cfg *node.Config, _ *node.Deps) { cfg.SchemaRegistry = "127.0.0.1:0" }}).owner()
	const base, user = "/schemas/subjects/a%2Fb", "/schemas/subjects/user"
	const fixed = `{"type":"fixed","name":"F","size":1}`
	h.do("POST", base+"/versions", v1.NewSchema{Schema: fixed}).want(200)
	h.do("POST", base+"/versions", v1.NewSchema{Schema: `"int"`}).wantError(409, "incompatible_schema")
	h.do("POST", user+"/versions", v1.NewSchema{Schema: `["F"]`, References: []v1.SchemaReference{{Name: "F", Subject: "a/b", Version: -1}}}).want(200)
	h.do("DELETE", user, nil).want(200)
	h.do("DELETE", base, nil).want(409)
	var got v1.Schema
	if h.do("GET", "/schemas/ids/2", nil).want(200).into(&got); len(got.Imports) != 1 || got.Imports[0].Text != fixed {
		t.Errorf("got %+v", got)
	}
	h.do("DELETE", user+"?permanent=true", nil).want(200)
	h.do("GET", "/schemas/guids/"+got.GUID, nil).wantError(404, "schema_not_found")
}

func TestLostSchemasAreReportedUntilAcknowledged(t *testing.T) {
	t.Parallel()
	c := newCluster(t, clusterOptions{Configure: func(_ int, cfg *node.Config, _ *node.Deps) { cfg.SchemaRegistry = "127.0.0.1:0" }})
	h := c.owner()
	reported := func() bool {
		return strings.Contains(string(h.do("GET", "/doctor", nil).want(200).Body), "has lost the schemas with the IDs 2 to 7")
	}
	h.do("POST", "/schemas/subjects/a/versions", v1.NewSchema{Schema: `"int"`}).want(200)
	issued := jute.Op{Type: jute.OpSetData, Path: "/cairn/highest-schema-id", Data: []byte("7"), Version: -1}
	if err := metastore.New(c.node(1).Components(t).Ensemble).Write(t.Context(), issued); err != nil {
		t.Fatal(err)
	}
	h.do("POST", "/schemas/subjects/b/versions", v1.NewSchema{Schema: `"long"`}).want(200)
	if !reported() {
		t.Fatal("a later registration hides the loss")
	}
	h.do("POST", "/schemas/acknowledge", nil).want(204)
	if reported() {
		t.Error("the loss is reported after its acknowledgement")
	}
}
