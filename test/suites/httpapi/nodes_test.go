//go:build httpapi

package httpapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"cairn/test/harness"
)

// schemathesisPath is the program of Schemathesis.
var schemathesisPath string

// pandasPython is a Python interpreter that has pandas.
var pandasPython string

// TestMain gives the tests a network with only loopback. So the manual's default ports are free, and no
// generated address leads to another host.
func TestMain(m *testing.M) {
	schemathesisPath = harness.NeedDownload("TEST_SCHEMATHESIS", "need curl curl; need jq jq; python_env schemathesis", "$venv/bin/st")
	pandasPython = harness.NeedDownload("TEST_PANDAS", "python_env pandas", "$venv/bin/python")
	harness.MainIsolated(m)
}

// node is a standalone node. Requests use its HTTP port, and scripts its Unix socket.
type node struct {
	*harness.Node
	t *testing.T
}

// newNode returns a node that has not started.
func newNode(t *testing.T, flags ...string) *node {
	t.Helper()
	return &node{harness.NewCluster(t, harness.Config{Flags: flags, DefaultClock: true}).Nodes[0], t}
}

func (n *node) start() *node {
	n.t.Helper()
	n.Cluster.Start()
	return n
}

// withAuthorizer returns the flags that make a node enforce ACLs, but allow what no ACL mentions.
func withAuthorizer(t *testing.T) []string {
	return []string{"--config", harness.File(t, "cairn.toml", `[kafka]
"authorizer.class.name" = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
"allow.everyone.if.no.acl.found" = true
`)}
}

// becomeAdmin creates the first user, and sends all further requests as that user.
func (n *node) becomeAdmin() {
	n.t.Helper()
	n.want(201, "POST", "/users", fmt.Sprintf(`{"name":%q,"password":%q,"role":"admin"}`, harness.Admin, harness.Password))
	n.User = harness.Admin
}

// call sends a request to a path below /api/v1. The status is 0 if the node does not respond.
func (n *node) call(method, path, body string) (status int, response string) {
	n.t.Helper()
	r, err := n.As(n.User).Request(method, "/api/v1"+path, "application/json", strings.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	if err != nil {
		return 0, err.Error()
	}
	return r.StatusCode, string(text)
}

func (n *node) want(status int, method, path, body string) string {
	n.t.Helper()
	got, response := n.call(method, path, body)
	if got != status {
		n.t.Fatalf("%s %s: status %d, want %d: %.1000s", method, path, got, status, response)
	}
	return response
}

// await repeats a request until it succeeds, and decodes the response.
func (n *node) await(method, path, body string, into any) {
	n.t.Helper()
	var response string
	harness.Until(n.t, method+" "+path+" succeeds", func() (ok bool) {
		var status int
		status, response = n.call(method, path, body)
		return status/100 == 2
	})
	if into != nil {
		harness.Must(n.t, json.Unmarshal([]byte(response), into))
	}
}

// shell runs a script in the node's directory, and returns its standard output and error. The script
// must succeed. Its cairn commands use the node's Unix socket.
func (n *node) shell(script string) (out, errs string) {
	n.t.Helper()
	c := n.Command(harness.Context(n.t), "bash", "-euo", "pipefail", "-c", script)
	var stdout, stderr bytes.Buffer
	c.Env, c.Stdout, c.Stderr, c.WaitDelay = append(c.Env, harness.Path(n.t)), &stdout, &stderr, time.Second
	if err := c.Run(); err != nil {
		n.t.Fatalf("%s: %v\n%s%s", script, err, &stdout, &stderr)
	}
	return stdout.String(), stderr.String()
}
