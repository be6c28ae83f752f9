//go:build console

package console

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"testing"

	"cairn/test/harness"
)

const members = 3

// settings enforce ACLs. Clients without a login are super users, so that a test can use the Kafka
// port directly. The HTTP port admits no such client once there are users.
const settings = `[kafka]
"authorizer.class.name" = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
"super.users" = "User:ANONYMOUS"
"group.initial.rebalance.delay.ms" = 0
"offsets.topic.num.partitions" = 3
"transaction.state.log.num.partitions" = 3
`

// cluster has three members, and two standalone nodes that run only if a test starts them.
type cluster struct {
	*harness.Cluster
	t    *testing.T
	mqtt string // the MQTT address of servicesNode
}

func startCluster(t *testing.T) *cluster {
	cfg := harness.Config{TOML: settings, Flags: []string{"--memory", "256MiB"}, DefaultClock: true}
	c := &cluster{harness.NewCluster(t, cfg), t, harness.Address(t)}
	for range members {
		c.Add(cfg)
	}
	cfg.Flags = append(cfg.Flags, "--mqtt-listen", c.mqtt, "--schema-registry-listen", harness.Address(t))
	c.Add(cfg)
	c.form()
	harness.Must(t, c.createUsers(1))
	for id := 1; id <= members; id++ {
		harness.Eventually(c.t, "every node knows the users", func() error { return c.call(id, "GET", "/users/alice", nil, nil) })
	}
	return c
}

func (c *cluster) createUsers(id int) error {
	for _, u := range [][2]string{{"admin", "admin"}, {"viewer", "viewer"}, {"alice", "none"}} {
		if err := c.call(id, "POST", "/users", map[string]any{"name": u[0], "role": u[1], "password": harness.Password, "zookeeper": true}, nil); err != nil {
			return err
		}
	}
	return nil
}

// form joins the members as an operator does, with an invitation.
func (c *cluster) form() {
	c.Start(c.Nodes[:members]...)
	address := harness.Address(c.t)
	var invitation struct{ Address, Secret string }
	harness.Eventually(c.t, "node 1 invites", func() error {
		err := c.call(1, "POST", "/cluster/invitation", map[string]any{"address": address, "listen": address}, &invitation)
		if err == nil && invitation.Secret == "" {
			return errors.New("the node is restarting")
		}
		return err
	})
	for id := 2; id <= members; id++ {
		address := harness.Address(c.t)
		_, port, _ := net.SplitHostPort(address)
		join := map[string]any{"address": invitation.Address, "secret": invitation.Secret, "listen": address, "port": json.Number(port)}
		harness.Eventually(c.t, "a node joins", func() error { return c.call(id, "POST", "/cluster/join", join, nil) })
		harness.Must(c.t, c.awaitMembers(id))
	}
	harness.Must(c.t, c.awaitWhole())
}

type member struct {
	Role  string
	Alive bool
}

// awaitMembers waits until each of the first nodes is ready, and sees the others. Of three, all must vote.
func (c *cluster) awaitMembers(count int) error {
	return harness.Wait(strconv.Itoa(count)+" members are up", func() error {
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
	return harness.Wait("all brokers are registered", func() error {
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
	n := c.Nodes[id-1]
	if n.Running() {
		return nil
	}
	if _, err := os.Stat(n.Data()); err == nil {
		return n.Spawn()
	}
	return n.Start(harness.Context(c.t))
}

// startSpare starts the fourth node with an empty data directory.
func (c *cluster) startSpare() error {
	spare := c.Nodes[members]
	spare.Kill()
	if err := os.RemoveAll(spare.Data()); err != nil {
		return err
	}
	return c.start(members + 1)
}

// call sends a request to a node's API as the admin, and decodes the response into result unless that is nil.
func (c *cluster) call(id int, method, path string, body, result any) error {
	return c.Nodes[id-1].As(harness.Admin).API(method, path, body, result)
}
