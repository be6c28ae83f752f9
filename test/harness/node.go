package harness

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"cairn/test/nodes/box"
	"cairn/test/nodes/cgroup"
)

// Node is a cairn process, whose addresses and data stay the same when it restarts.
type Node struct {
	*box.Box
	ID   int
	Dir  string // holds the data directory; the mount point of Disk
	Log  string // the file with the output of all its starts
	Disk *Disk  // nil without Config.DiskBytes

	t      testing.TB
	binary string
	config string // the path of cairn.toml

	group       *cgroup.Group // nil without Config.Cgroup
	descriptors string        // the path of a script that sets the limit of open files
}

// Use selects the binary for the node's next start, and for its commands.
func (n *Node) Use(binary string) {
	n.binary = binary
	n.Box.Use(binary)
}

// Configure replaces cairn.toml, which the node reads at its next start.
func (n *Node) Configure(toml string) {
	n.t.Helper()
	Must(n.t, os.WriteFile(n.config, []byte(toml), 0o600))
}

// CLI is like TryCLI without input, but fails the test if the command fails.
func (n *Node) CLI(args ...string) string {
	n.t.Helper()
	out, err := n.TryCLI("", args...)
	Must(n.t, err)
	return out
}

// TryCLI runs a cairn command as the node's local operator, who uses the Unix socket. It returns the
// standard output. The error wraps an *exec.ExitError, and includes both output streams.
func (n *Node) TryCLI(input string, args ...string) (string, error) {
	// Without the socket, the command would fall back to whatever listens on the default ports.
	conn, err := n.dialSocket(n.t.Context(), "", "")
	if err != nil {
		return "", err
	}
	conn.Close()
	var out, errs bytes.Buffer
	cmd := exec.CommandContext(Context(n.t), n.binary, args...)
	cmd.Dir = filepath.Dir(n.config)
	cmd.Env = []string{"HOME=" + cmd.Dir, "CAIRN_DATA=" + n.Data()}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &out, &errs
	if err := cmd.Run(); err != nil {
		return out.String(), fmt.Errorf("cairn %s: %w\n%s%s", strings.Join(args, " "), err, &out, &errs)
	}
	return out.String(), nil
}

// StatusError is a response whose status is not 2xx.
type StatusError struct {
	Status int
	Body   string
}

func (e *StatusError) Error() string { return fmt.Sprintf("status %d: %s", e.Status, e.Body) }

// API calls a route below /api/v1 through the Unix socket, which has full access. It sends request
// as JSON and decodes the result into response; either may be nil. The error may wrap a *StatusError.
func (n *Node) API(method, path string, request, response any) error {
	if err := n.call(method, path, request, response); err != nil {
		return fmt.Errorf("%s %s on node %d: %w", method, path, n.ID, err)
	}
	return nil
}

func (n *Node) call(method, path string, request, response any) (err error) {
	var body []byte
	if request != nil {
		if body, err = json.Marshal(request); err != nil {
			return err
		}
	}
	r, err := http.NewRequestWithContext(n.t.Context(), method, "http://localhost/api/v1"+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/json")
	client := http.Client{Timeout: Timeout, Transport: &http.Transport{DialContext: n.dialSocket, DisableKeepAlives: true}}
	result, err := client.Do(r)
	if err != nil {
		return err
	}
	defer func() { _ = result.Body.Close() }()
	switch body, err = io.ReadAll(result.Body); {
	case err != nil:
		return err
	case result.StatusCode/100 != 2:
		return &StatusError{result.StatusCode, string(body)}
	case response == nil:
		return nil
	}
	return json.Unmarshal(body, response)
}

func (n *Node) dialSocket(ctx context.Context, _, _ string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "unix", filepath.Join(n.Data(), "cairn.sock"))
}

// shortTempDir is like t.TempDir, whose path can be too long for a Unix socket.
func shortTempDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "cairn-node.")
	Must(t, err)
	t.Cleanup(func() { Must(t, os.RemoveAll(dir)) })
	return dir
}
