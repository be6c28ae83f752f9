//go:build httpapi

package httpapi

import (
	"flag"
	"os/exec"
	"strconv"
	"testing"

	"cairn/test/harness"
)

var (
	seed     = flag.Int("schemathesis.seed", 1, "the seed of the generated requests")
	examples = flag.Int("schemathesis.examples", 15, "the number of random requests for each route, besides the systematic ones")
)

// excluded lists the routes that Schemathesis cannot test.
var excluded = map[string]string{
	"findNewMachines": "it searches the LAN",
	"blinkNewMachine": "it connects to the LAN",
	"adoptNewMachine": "it connects to the LAN",
	"enableSecurity":  "locks out the clients of the test",
	"inviteNodes":     "restarts the node",
	"tailLogs":        "never returns",
	"tailMQTT":        "never returns",
	"tailRecords":     "never returns",
	"watchZnode":      "never returns",
}

// configuration keeps Schemathesis from changing its own user, whose name it would find in responses.
const configuration = `
[[operations]]
include-operation-id = ["updateUser", "deleteUser"]
parameters = { "path.name" = "other" }
`

// existing makes requests name a topic, a group and a znode that exist. Random names would only find
// status 404.
const existing = `
[parameters]
"path.topic" = "sensors"
"path.group" = "dashboard"
"query.path" = "/kept"
`

func TestSchemathesis(t *testing.T) {
	t.Run("all routes", func(t *testing.T) { schemathesis(t, configuration) })
	t.Run("existing resources", func(t *testing.T) {
		schemathesis(t, existing, "--include-path-regex", `\{(topic|group)\}|^/znodes`, "--exclude-operation-id-regex", "^delete(Topic|Group|Znode)$")
	})
}

func schemathesis(t *testing.T, configuration string, flags ...string) {
	// A small budget refuses topics with so many partitions that a busy machine would time out.
	n := newNode(t, append(withAuthorizer(t), "--memory", "64MiB",
		"--mqtt-listen", harness.Address(t), "--schema-registry-listen", harness.Address(t))...).start()
	n.fill()
	n.becomeAdmin()
	n.want(201, "POST", "/users", `{"name":"other","password":"another one"}`)
	n.Cluster.File("schemathesis.toml", configuration)
	url := "http://" + n.HTTP + "/api/v1"
	args := append([]string{
		"run", url + "/openapi.json", "--url", url, "--auth", harness.Admin + ":" + harness.Password, "--seed", strconv.Itoa(*seed), "--max-examples", strconv.Itoa(*examples),
		"--checks", "not_a_server_error,status_code_conformance,content_type_conformance,response_headers_conformance,response_schema_conformance",
		"--phases", "coverage,fuzzing", "--request-timeout", "90", "--no-shrink", "--suppress-health-check", "all", "--generation-database", "none",
		"--warnings", "off", "--no-color",
	}, flags...)
	for id := range excluded {
		args = append(args, "--exclude-operation-id", id)
	}
	c := exec.CommandContext(t.Context(), schemathesisPath, args...)
	c.Dir = n.Cluster.Dir
	out, err := c.CombinedOutput()
	if t.Logf("%s", out); err != nil {
		t.Error("Schemathesis:", err)
	}
	n.want(200, "GET", "/users", "") // otherwise the node has failed, or the requests were not authorized
}
