//go:build schemas

package schemas

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"cairn/test/harness"
)

func TestSubjectsHaveTheRightsOfTopics(t *testing.T) {
	c := start(t, harness.Config{Secure: true})
	for _, user := range []string{"read", "write"} {
		c.CreateUser(user)
		c.CLI("acl", "allow", user, user, "--topic", "orders")
	}
	admin := c.at(0)
	reader, writer := admin.as("read"), admin.as("write")
	secret, shared := admin.register("wages-value", avroWith("euros")), admin.register("shared", avroWith("a"))
	order := object{"schema": `["null","Reading"]`, "references": referenceTo("Reading", "shared")}

	admin.as("").want(401, "GET", "/subjects", nil)
	writer.want(404, "GET", "/associations/resources/-/orders", nil)
	writer.want(40301, "POST", versionsOf("orders-value"), order) // the reference would make shared readable
	admin.want(200, "POST", versionsOf("orders-value"), order)
	for _, r := range []registry{reader, writer} {
		r.wantBody("/subjects", `["orders-value"]`)
		r.want(200, "POST", versionsOf("orders-value"), order)
		r.want(200, "GET", pathOfID(shared.ID), nil)
		for _, path := range []string{"/subjects/shared", versionsOf("shared")} { // as serializers do for an import
			r.want(200, "POST", path, object{"schema": avroWith("a")})
			r.want(40301, "POST", path, object{"schema": avroWith("b")})
		}
		r.want(200, "GET", versionsOf("shared")+"/latest", nil)
		r.want(200, "GET", versionsOf("shared")+"/1", nil)
		for _, path := range []string{
			pathOfID(secret.ID), pathOfID(secret.ID) + "/versions", "/schemas/guids/" + secret.GUID, versionsOf("wages-value") + "/1", versionsOf("missing"), "/config/wages-value",
		} {
			r.want(40301, "GET", path, nil)
		}
		r.want(40301, "POST", "/compatibility"+versionsOf("wages-value"), object{"schema": `"int"`})
		r.want(40301, "POST", versionsOf("wages-value"), object{"schema": avroWith("euros")})
		r.want(40301, "DELETE", "/subjects/orders-value", nil)
		r.want(40301, "PUT", "/config", object{"compatibility": "NONE"})
		r.want(40301, "PUT", "/mode/orders-key", object{"mode": "IMPORT"})
	}
	if _, err := c.Any().TryCLI("", "schema", "delete", "shared"); !strings.Contains(harness.Stderr(err), `Version 1 of subject "orders-value"`) {
		t.Errorf("a blocked deletion gave %v", err)
	}
	admin.register("shared", avroWith("b"))
	reader.want(40301, "POST", "/subjects/shared", object{"schema": avroWith("b")})
	reader.want(40301, "GET", versionsOf("shared")+"/latest", nil)
	for r, code := range map[registry]int{reader: 40301, writer: 200} {
		r.want(code, "POST", versionsOf("orders-key"), object{"schema": avroWith(r.user)})
		r.want(code, "PUT", "/config/orders-key", object{"compatibility": "FULL"})
	}
}

func TestKnownSchemasAreServedWithoutAQuorum(t *testing.T) {
	c := start(t, harness.Config{Nodes: 3})
	r := c.at(0)
	id := r.register("a", avroWith("a")).ID
	c.Kill(c.Nodes[1:]...)
	r.want(50301, "GET", pathOfID(id+1), nil)
	r.wantBody(pathOfID(id)+"/schema", avroWith("a"))
	r.register("a", avroWith("a"))
	c.awaitFinding("schemas-unavailable")
}

func TestBackupKeepsIDs(t *testing.T) {
	from, to := start(t, harness.Config{Name: "from"}), start(t, harness.Config{Name: "to"})
	r := from.at(0)
	kept, deleted := r.register("kept", avroWith("a")), r.register("deleted", avroWith("b"))
	r.want(200, "DELETE", "/subjects/deleted", nil)
	r.want(200, "DELETE", "/subjects/deleted?permanent=true", nil)
	key, file := from.Dir+"/backup.key", from.Dir+"/site.cairn"
	from.CLI("backup", "--all", "--to", file, "--recipients-file", from.File("backup.pub", from.CLI("backup", "keygen", key)))
	r = to.at(0)
	r.register("early", avroWith("early")) // a client was faster than the restore
	r.want(200, "DELETE", "/subjects/early", nil)
	r.want(200, "DELETE", "/subjects/early?permanent=true", nil)
	admin := kadm.NewClient(to.Kafka())
	harness.Eventually(t, "the deletion of the emptied topic", func() error {
		_, err := admin.DeleteTopic(harness.Context(t), schemasTopic)
		return err
	})
	to.CLI("restore", file, "--identity", key)
	r.wantBody(pathOfID(kept.ID)+"/schema", avroWith("a"))
	if next := r.register("next", avroWith("c")); next.ID <= deleted.ID+100_000 {
		t.Errorf("the next ID is %d, which may have been assigned after %d", next.ID, deleted.ID)
	}
}

func TestRestoreReplacesTheSchemasOfAnInitialFile(t *testing.T) {
	from, to := start(t, harness.Config{Name: "from"}), start(t, harness.Config{Name: "to"})
	kept := from.at(0).register("kept", avroWith("a"))
	key, file := from.Dir+"/backup.key", from.Dir+"/site.cairn"
	from.CLI("backup", "--all", "--to", file, "--recipients-file", from.File("backup.pub", from.CLI("backup", "keygen", key)))
	to.CLI("apply", "--initial", to.File("site.toml", "[schema.a]\nschema = '\"int\"'\n"))
	to.at(0).wantBody("/subjects", `["a"]`)
	to.CLI("restore", file, "--identity", key)
	to.at(0).wantBody(pathOfID(kept.ID)+"/schema", avroWith("a"))
}

func TestSchemasInTheSiteFile(t *testing.T) {
	c, other := start(t, harness.Config{Name: "first"}), start(t, harness.Config{Name: "other"})
	c.File("unit.proto", "\uFEFFsyntax = \"proto3\";\r\n// ${unit} in °C\r\nmessage Unit { string name = 1; }\r\n")
	file := c.File("site.toml", `
[registry]
compatibility = "full"
[schema.readings-value]
type = "protobuf"
schema = 'syntax = "proto3"; import "unit.proto"; message Reading { Unit unit = 1; }'
references = ["unit.proto=unit"]
compatibility = "backward_transitive"
[schema.unit]
type = "protobuf"
schema = { file = "unit.proto" }
`)
	c.CLI("apply", file)
	c.CLI("diff", file)
	c.at(0).wantBody("/config", `{"compatibilityLevel":"FULL"}`)
	c.CLI("export", "--to", c.Dir+"/exported.toml")
	other.CLI("apply", c.Dir+"/exported.toml")
	other.at(0).wantBody("/schemas", c.at(0).want(200, "GET", "/schemas", nil).Body)

	c.File("unit.proto", `syntax = "proto3"; message Unit { double name = 1; }`)
	if _, err := c.Any().TryCLI("", "apply", file); err == nil || !strings.Contains(err.Error(), "incompatible") {
		t.Fatalf("an incompatible change gave %v", err)
	}
	c.File("unit.proto", `syntax = "proto3"; message Unit { string name = 1; string symbol = 2; }`)
	c.CLI("apply", file)
	c.CLI("diff", file)
	c.at(0).wantBody(versionsOf("unit"), "[1,2]")
	c.at(0).wantBody(versionsOf("readings-value"), "[1,2]") // it follows the file's unit

	// An application's later version is no difference, and an export must not bind to it.
	c.at(0).want(200, "POST", versionsOf("unit"), object{"schemaType": "PROTOBUF", "schema": `syntax = "proto3"; message Unit { string name = 1; int32 scale = 3; }`})
	c.CLI("diff", file)
	c.CLI("export", "--to", c.Dir+"/later.toml")
	c.CLI("diff", c.Dir+"/later.toml")
	if _, err := other.Any().TryCLI("", "apply", c.Dir+"/later.toml"); !strings.Contains(harness.Stderr(err), "has no version with the GUID") {
		t.Errorf("a reference to a missing version gave %v", err)
	}
	c.Restart()
	if out, _ := c.Any().TryCLI("", "doctor"); strings.Contains(out, "changed since") {
		t.Errorf("false drift: %s", out)
	}
	c.CLI("apply", c.File("site.toml", "[schema.readings-value]\nabsent = true\n"), "--allow-loss", "schema/readings-value", "--allow-loss", "registry")
	c.at(0).wantBody("/subjects", `["unit"]`)
}
