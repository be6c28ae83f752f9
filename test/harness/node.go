package harness

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"cairn/test/nodes/box"
	"cairn/test/nodes/cgroup"
)

// Node is a cairn process, whose addresses and data stay the same when it restarts.
type Node struct {
	*box.Node
	Cluster *Cluster
	ID      int
	Dir     string // holds the data directory; the mount point of Disk
	Log     string // the file with the output of all its starts
	Disk    *Disk  // nil without Config.DiskBytes

	// Remote makes commands and requests use the node's ports without TLS, as User or anonymously.
	// Otherwise they use the Unix socket, as the local operator, who has full access.
	Remote bool
	User   string // logs in with Password

	t         testing.TB
	binary    string
	cliBinary string
	config    string // the path of cairn.toml

	group       *cgroup.Group // nil without Config.Cgroup
	descriptors string        // the path of a script that sets the limit of open files
}

// Use selects the binary for the node's next start, and for its commands.
func (n *Node) Use(binary string) {
	n.binary = binary
	n.Node.Use(binary)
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

// TryCLI runs a cairn command against the node. Its results are those of Run.
func (n *Node) TryCLI(input string, args ...string) (string, error) {
	if !n.Remote {
		// Without the socket, the command would fall back to whatever listens on the default ports.
		conn, err := n.dial(n.t.Context(), "", "")
		if err != nil {
			return "", err
		}
		conn.Close()
	}
	return Run(n.Command(Context(n.t), cmp.Or(n.cliBinary, n.binary), args...), input)
}

// Command prepares a program whose environment leads cairn's commands to this node and no other.
func (n *Node) Command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Env = n.Cluster.Dir, []string{"HOME=" + n.Cluster.Dir}
	if !n.Remote {
		cmd.Env = append(cmd.Env, "CAIRN_DATA="+n.Data())
		return cmd
	}
	cmd.Env = append(cmd.Env, "CAIRN_HTTP="+n.HTTP, "CAIRN_BOOTSTRAP="+n.Kafka, "CAIRN_SERVERS="+n.ZooKeeper)
	if n.User != "" {
		cmd.Env = append(cmd.Env, "CAIRN_USER="+n.User, "CAIRN_PASSWORD_FILE="+File(n.t, "password", Password+"\n"))
	}
	return cmd
}

// As returns a Remote view of the node for a user, or for an anonymous client if user is empty.
func (n *Node) As(user string) *Node {
	view := *n
	view.Remote, view.User = true, user
	return &view
}

// StatusError is a response whose status is not 2xx.
type StatusError struct {
	Status int
	Body   string
}

func (e *StatusError) Error() string { return fmt.Sprintf("status %d: %s", e.Status, e.Body) }

// API calls a route below /api/v1. It sends request as JSON and decodes the result into response;
// either may be nil. The error may wrap a *StatusError.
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
	result, err := n.Request(method, "/api/v1"+path, "application/json", bytes.NewReader(body))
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

// Request sends an HTTP request to any path, on a new connection.
func (n *Node) Request(method, path, contentType string, body io.Reader) (*http.Response, error) {
	r, err := http.NewRequestWithContext(n.t.Context(), method, "http://"+n.HTTP+path, body)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Content-Type", contentType)
	if n.Remote && n.User != "" {
		r.SetBasicAuth(n.User, Password)
	}
	client := http.Client{Timeout: Timeout, Transport: &http.Transport{DialContext: n.dial, DisableKeepAlives: true}}
	return client.Do(r)
}

func (n *Node) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	if n.Remote {
		return new(net.Dialer).DialContext(ctx, "tcp", n.HTTP)
	}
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
