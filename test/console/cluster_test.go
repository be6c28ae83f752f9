//go:build console

package console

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
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"cairn/platform/loopback"
	"cairn/test/nodes/box"
)

const (
	password = "correct horse"
	patience = 2 * time.Minute
	members  = 3
)

// settings enforce ACLs. Clients without a login are super users, so that a test can use the Kafka
// port directly. The HTTP port admits no such client once there are users.
const settings = `[kafka]
"authorizer.class.name" = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
"super.users" = "User:ANONYMOUS"
"group.initial.rebalance.delay.ms" = 0
"offsets.topic.num.partitions" = 3
"transaction.state.log.num.partitions" = 3
`

// cluster has three members, and a fourth, standalone node that runs only if a test starts it.
type cluster struct {
	t      *testing.T
	binary string
	dir    string
	nodes  []*box.Box // node n is nodes[n-1]
}

func startCluster(t *testing.T) *cluster {
	c := &cluster{t: t, binary: *binaryPath, dir: t.TempDir()}
	if c.binary == "" {
		c.binary = filepath.Join(c.dir, "cairn")
		if out, err := exec.Command("go", "build", "-trimpath", "-o", c.binary, "cairn/cmd/cairn").CombinedOutput(); err != nil {
			t.Fatalf("build cairn: %v\n%s", err, out)
		}
	}
	config := filepath.Join(c.dir, "cairn.toml")
	c.must(os.WriteFile(config, []byte(settings), 0o600))
	t.Cleanup(c.showWarnings)
	for id := 1; id <= members+1; id++ {
		data := filepath.Join(c.dir, fmt.Sprint("node-", id))
		n, err := box.New(box.Config{Binary: c.binary, Data: data, Log: data + ".log", Flags: []string{"--config", config, "--memory", "256MiB"}})
		c.must(err)
		t.Cleanup(n.Kill)
		c.nodes = append(c.nodes, n)
	}
	c.form()
	for _, u := range [][2]string{{"admin", "admin"}, {"viewer", "viewer"}, {"alice", "none"}} {
		c.must(c.call(1, "POST", "/users", map[string]any{"name": u[0], "role": u[1], "password": password, "zookeeper": true}, nil))
	}
	for id := 1; id <= members; id++ {
		c.must(c.await("every node knows the users", func() error { return c.call(id, "GET", "/users/alice", nil, nil) }))
	}
	return c
}

// form joins the members as an operator does, with an invitation.
func (c *cluster) form() {
	for id := 1; id <= members; id++ {
		c.must(c.start(id))
	}
	address := c.freeAddress()
	var invitation struct{ Address, Secret string }
	c.must(c.await("node 1 invites", func() error {
		err := c.call(1, "POST", "/cluster/invitation", map[string]any{"address": address, "listen": address}, &invitation)
		if err == nil && invitation.Secret == "" {
			return errors.New("the node is restarting")
		}
		return err
	}))
	for id := 2; id <= members; id++ {
		address := c.freeAddress()
		_, port, _ := net.SplitHostPort(address)
		join := map[string]any{"address": invitation.Address, "secret": invitation.Secret, "listen": address, "port": json.Number(port)}
		c.must(c.await("a node joins", func() error { return c.call(id, "POST", "/cluster/join", join, nil) }))
		c.must(c.awaitMembers(id))
	}
	c.must(c.awaitWhole())
}

type member struct {
	Role  string
	Alive bool
}

// awaitMembers waits until each of the first nodes is ready, and sees the others. Of three, all must vote.
func (c *cluster) awaitMembers(count int) error {
	return c.await(strconv.Itoa(count)+" members are up", func() error {
		for id := 1; id <= count; id++ {
			var s struct {
				Ready bool
				Nodes []member
			}
			if err := c.call(id, "GET", "/cluster", nil, &s); err != nil {
				return err
			}
			pending := func(m member) bool { return !m.Alive || count == members && m.Role != "participant" }
			if !s.Ready || len(s.Nodes) < count || slices.ContainsFunc(s.Nodes[:count], pending) {
				return fmt.Errorf("node %d reports %+v", id, s)
			}
		}
		return nil
	})
}

// awaitWhole waits until all members are up, and a new topic could have a replica on each.
func (c *cluster) awaitWhole() error {
	if err := c.awaitMembers(members); err != nil {
		return err
	}
	return c.await("all brokers are registered", func() error {
		for id := 1; id <= members; id++ {
			if err := c.call(1, "GET", "/settings?node="+strconv.Itoa(id), nil, nil); err != nil {
				return err
			}
		}
		return nil
	})
}

// start starts a node unless it runs. It does not wait for a member, which may need others for a quorum.
func (c *cluster) start(id int) error {
	n := c.nodes[id-1]
	if n.Running() {
		return nil
	}
	if _, err := os.Stat(n.Data()); err == nil {
		return n.Spawn()
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	return n.Start(ctx)
}

// startSpare starts the fourth node with an empty data directory.
func (c *cluster) startSpare() error {
	spare := c.nodes[members]
	spare.Kill()
	if err := os.RemoveAll(spare.Data()); err != nil {
		return err
	}
	return c.start(members + 1)
}

// call sends a request to a node's API as the admin, and decodes the response into result unless that is nil.
func (c *cluster) call(id int, method, path string, body, result any) error {
	var content []byte
	if body != nil {
		content, _ = json.Marshal(body)
	}
	r, err := http.NewRequestWithContext(c.t.Context(), method, "http://"+c.nodes[id-1].HTTP+"/api/v1"+path, bytes.NewReader(content))
	if err != nil {
		return err
	}
	r.Close = true // nodes restart
	r.Header.Set("Content-Type", "application/json")
	r.SetBasicAuth("admin", password)
	response, err := (&http.Client{Timeout: patience}).Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%s %s on node %d: %s", method, path, id, text)
	}
	if err != nil || result == nil {
		return err
	}
	return json.Unmarshal(text, result)
}

func (c *cluster) await(what string, try func() error) error {
	for deadline := time.Now().Add(patience); ; time.Sleep(200 * time.Millisecond) {
		err := try()
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("wait until %s: %w", what, err)
		}
	}
}

func (c *cluster) freeAddress() string {
	address, err := loopback.Address()
	c.must(err)
	return address
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) showWarnings() {
	if !c.t.Failed() {
		return
	}
	for i, n := range c.nodes {
		text, _ := os.ReadFile(n.Data() + ".log")
		lines := slices.DeleteFunc(strings.Split(string(text), "\n"), func(line string) bool {
			return !strings.Contains(line, "WARN") && !strings.Contains(line, "ERROR") && !strings.Contains(line, "panic")
		})
		c.t.Logf("the last warnings of node %d:\n%s", i+1, strings.Join(lines[max(len(lines)-5, 0):], "\n"))
	}
}
