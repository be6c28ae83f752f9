//go:build httpapi

package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cairn/test/nodes/box"
)

const (
	// patience is how long a test waits for something that must happen, even on an overloaded machine.
	patience = 2 * time.Minute
	admin    = "admin"
	password = "correct horse"
)

// binary is the path of a file named cairn.
var binary string

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "cairn-httpapi")
	if err == nil {
		err = prepare(dir)
	}
	code := 1
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	} else {
		code = m.Run()
	}
	os.RemoveAll(dir)
	os.Exit(code)
}

func prepare(dir string) error {
	if addresses, err := net.InterfaceAddrs(); err != nil || len(addresses) > 2 || os.Getenv("TEST_SCHEMATHESIS") == "" {
		return errors.Join(err, errors.New("the tests need their tools and a network of their own: use test/httpapi/run"))
	}
	binary = filepath.Join(dir, "cairn")
	if given := os.Getenv("TEST_CAIRN_BINARY"); given != "" {
		return os.Symlink(given, binary)
	}
	if out, err := exec.Command("go", "build", "-trimpath", "-o", binary, "cairn/cmd/cairn").CombinedOutput(); err != nil {
		return fmt.Errorf("build cairn: %w\n%s", err, out)
	}
	return nil
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	began := time.Now()
	defer func() {
		if took := time.Since(began); took > 5*time.Second {
			t.Logf("waited %v until %s", took, what)
		}
	}()
	for ; !done(); time.Sleep(50 * time.Millisecond) {
		if time.Since(began) > patience {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// node is a cairn process, with a working directory for commands.
type node struct {
	*box.Box
	t    *testing.T
	dir  string
	user string // "" for anonymous requests
}

// newNode returns a node that has not started. It is killed at the end of the test.
func newNode(t *testing.T, flags ...string) *node {
	t.Helper()
	dir, err := os.MkdirTemp("", "node") // short enough for the path of a Unix socket
	must(t, err)
	log := filepath.Join(dir, "cairn.log")
	b, err := box.New(box.Config{Binary: binary, Data: filepath.Join(dir, "data"), Log: log, Flags: flags})
	must(t, err)
	t.Cleanup(func() {
		if b.Kill(); t.Failed() {
			text, _ := os.ReadFile(log)
			t.Logf("the end of the log of the node at %s:\n%s", b.HTTP, text[max(0, len(text)-3000):])
		}
		os.RemoveAll(dir)
	})
	return &node{Box: b, t: t, dir: dir}
}

func (n *node) start() *node {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), patience)
	defer cancel()
	must(n.t, n.Start(ctx))
	return n
}

// withAuthorizer returns the flags that make a node enforce ACLs, but allow what no ACL mentions.
func withAuthorizer(t *testing.T) []string {
	name := filepath.Join(t.TempDir(), "cairn.toml")
	must(t, os.WriteFile(name, []byte(`[kafka]
"authorizer.class.name" = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
"allow.everyone.if.no.acl.found" = true
`), 0o600))
	return []string{"--config", name}
}

// becomeAdmin creates the first user, and sends all further requests as that user.
func (n *node) becomeAdmin() {
	n.t.Helper()
	n.want(201, "POST", "/users", fmt.Sprintf(`{"name":%q,"password":%q,"role":"admin"}`, admin, password))
	n.user = admin
}

// call sends a request to a path below /api/v1. The status is 0 if the node does not respond.
func (n *node) call(method, path, body string) (status int, response string) {
	n.t.Helper()
	request, err := http.NewRequestWithContext(n.t.Context(), method, "http://"+n.HTTP+"/api/v1"+path, strings.NewReader(body))
	must(n.t, err)
	request.Header.Set("Content-Type", "application/json")
	if request.Close = true; n.user != "" {
		request.SetBasicAuth(n.user, password)
	}
	r, err := (&http.Client{Timeout: patience}).Do(request)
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
	eventually(n.t, method+" "+path+" succeeds", func() (ok bool) {
		var status int
		status, response = n.call(method, path, body)
		return status/100 == 2
	})
	if into != nil {
		must(n.t, json.Unmarshal([]byte(response), into))
	}
}

// shell runs a script in the node's directory, and returns its standard output and error. The script
// must succeed. Its cairn commands use the node's Unix socket.
func (n *node) shell(script string) (out, errs string) {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), patience)
	defer cancel()
	c := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", script)
	var stdout, stderr bytes.Buffer
	c.Dir, c.Stdout, c.Stderr, c.WaitDelay = n.dir, &stdout, &stderr, time.Second
	c.Env = []string{"PATH=" + filepath.Dir(binary) + ":" + os.Getenv("PATH"), "HOME=" + n.dir, "CAIRN_DATA=" + n.Data()}
	if err := c.Run(); err != nil {
		n.t.Fatalf("%s: %v\n%s%s", script, err, &stdout, &stderr)
	}
	return stdout.String(), stderr.String()
}

func (n *node) write(name, content string) {
	n.t.Helper()
	must(n.t, os.WriteFile(filepath.Join(n.dir, name), []byte(content), 0o600))
}
