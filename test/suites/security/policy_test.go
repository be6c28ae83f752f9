//go:build security

package security

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"cairn/test/harness"
	"cairn/test/nodes/box"
)

// Each kind of client against each policy, on a standalone node that never restarts.
func TestPolicyDecidesWhoIsServed(t *testing.T) {
	c := startCluster(t, harness.Config{})
	n := c.Nodes[0]
	policyFails(t, "no admin")(n.TryCLI("", "security", "enable"))
	c.CreateUser("anna", "--role", "admin")
	certificate, trust := policyCertificate(c, "anna"), harness.Trusting(t, c.CLI("cluster", "ca"))
	wrong := kgo.SASL(scram.Auth{User: "anna", Pass: "another-password"}.AsSha256Mechanism())
	kafka := func(opts ...kgo.Opt) func() error { return func() error { return policyMetadata(n.Kafka, opts...) } }
	clients := []func() error{
		kafka(), kafka(kgo.DialTLSConfig(trust)), kafka(scramLogin("anna")), kafka(kgo.DialTLSConfig(trust), scramLogin("anna")),
		kafka(kgo.DialTLSConfig(certificate)), kafka(kgo.DialTLSConfig(certificate), wrong),
		func() error { return policyListZnodes(n.ZooKeeper, nil) },
		func() error { return policyListZnodes(n.ZooKeeper, trust) },
		func() error { return policyListZnodes(n.ZooKeeper, certificate) },
		func() error {
			if !strings.Contains(policyExchange(n.ZooKeeper, "cons"), "127.0.0.1") {
				return errors.New("refused")
			}
			return nil
		},
	}
	// One column per client, in the order above. Kafka: plaintext, TLS, SASL, TLS and SASL, a
	// certificate, a wrong password. ZooKeeper: plaintext, TLS, a certificate, a four-letter word.
	for _, step := range []struct{ command, served string }{
		{"status", "+++++-++++"},
		{"enable --transition", "+++++-++++"},
		{"enable --yes --no-tls", "--+++---+-"},
		{"enable --transition", "--+++---+-"},
		{"enable --yes", "---++---+-"},
		{"enable --yes --no-authentication", "-+-++--++-"},
		{"disable", "+++++-++++"},
	} {
		c.CLI(strings.Fields("security " + step.command)...)
		served := []byte(strings.Repeat("-", len(clients)))
		var running sync.WaitGroup
		for i, client := range clients {
			running.Go(func() {
				if client() == nil {
					served[i] = '+'
				}
			})
		}
		running.Wait()
		if string(served) != step.served {
			t.Errorf("after `%s`: served %s, want %s", step.command, served, step.served)
		}
		if got := policyExchange(n.ZooKeeper, "ruok"); got != "imok" {
			t.Errorf("after `%s`: ruok returns %q", step.command, got)
		}
	}
}

func TestPolicyListsClientsBeforeItRefusesThem(t *testing.T) {
	c := startCluster(t, harness.Config{})
	n := c.Nodes[0]
	c.CreateUser("anna", "--role", "admin")
	c.CreateUser("sensor")
	c.CLI("topic", "create", "readings")
	produce := func(client *kgo.Client) error {
		return client.ProduceSync(harness.Context(t), &kgo.Record{Topic: "readings", Value: []byte("1")}).FirstErr()
	}
	old := c.Kafka(kgo.ClientID("gauge"))
	harness.Must(t, produce(old))
	old.Close()
	watcher, err := policyZooKeeper(nil, n.ZooKeeper)
	harness.Must(t, err)
	defer watcher.Close()
	_, _, events, err := watcher.ExistsW("/news")
	harness.Must(t, err)
	expect := func(want string) {
		t.Helper()
		harness.Eventually(t, "the list of clients", func() error {
			if got := policyRefused(c); got != want {
				return fmt.Errorf("got\n%swant\n%s", got, want)
			}
			return nil
		})
	}
	const zookeeper = "zookeeper  : not authenticated; no TLS\n"
	expect("kafka gauge : not authenticated; no TLS\n" + zookeeper)
	policyFails(t, "nothing was changed")(n.TryCLI("", "security", "enable"))
	harness.Must(t, policyMetadata(n.Kafka, kgo.ClientID("gauge")))

	c.CLI("security", "enable", "--transition")
	policyFails(t, "CLUSTER_AUTHORIZATION_FAILED")(n.TryCLI("", "acl", "allow", "sensor", "write", "--topic", "readings", "--bootstrap", n.Kafka))
	secure := kgo.DialTLSConfig(harness.Trusting(t, c.CLI("cluster", "ca")))
	reconfigured := c.Kafka(kgo.ClientID("gauge"), secure, scramLogin("sensor"))
	harness.Must(t, produce(reconfigured))
	if got := policyRefused(c); !strings.Contains(got, "kafka gauge sensor: no ACL allows") || strings.Count(got, "kafka") != 1 {
		t.Fatalf("a client without an ACL:\n%s", got)
	}
	c.CLI("acl", "allow", "sensor", "write", "--topic", "readings")
	expect(zookeeper)

	c.CLI("security", "enable", "--yes")
	harness.Must(t, produce(reconfigured))
	policyFails(t, "--ca")(n.TryCLI("", "topic", "list", "--bootstrap", n.Kafka))
	c.CLI("zk", "create", "/news", "private")
	select {
	case e := <-events:
		if e.Type == zk.EventNodeCreated {
			t.Error("a watch of an anonymous client outlived the policy change")
		}
	case <-time.After(policyAttempt):
	}
	c.CLI("topic", "create", "wages")
	if err := reconfigured.ProduceSync(harness.Context(t), &kgo.Record{Topic: "wages"}).FirstErr(); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("a write without an ACL, on a connection from before the change: %v", err)
	}
}

func TestPolicyKeepsTheLastAdmin(t *testing.T) {
	c := startCluster(t, harness.Config{Nodes: 3})
	c.CreateUser("anna", "--role", "admin")
	c.CLI("security", "enable")
	policyFails(t, "last admin")(c.Nodes[1].TryCLI("", "user", "delete", "anna"))
	policyFails(t, "last admin")(c.Nodes[2].TryCLI("", "user", "role", "anna", "viewer"))
	admin := "anna"
	for round := range 5 {
		admins := []string{admin, fmt.Sprint("admin-", round)}
		c.CreateUser(admins[1], "--role", "admin")
		var running sync.WaitGroup
		errs := make([]error, 2)
		for i := range admins {
			running.Go(func() { _, errs[i] = c.Nodes[i].TryCLI("", "user", "delete", admins[i]) })
		}
		running.Wait()
		if errs[0] == nil && errs[1] == nil {
			t.Fatal("two concurrent deletions left no admin")
		}
		if errs[0] == nil {
			admin = admins[1]
		} else if errs[1] != nil {
			c.CLI("user", "delete", admins[1])
		}
	}
	c.CLI("security", "disable")
	policyFails(t, "last admin")(c.Nodes[0].TryCLI("", "user", "delete", admin))
}

// A node that missed the change serves no anonymous client at any moment: neither while it has no
// quorum, nor while it catches up.
func TestPolicyReachesAnOfflineNode(t *testing.T) {
	c := startCluster(t, harness.Config{Nodes: 3})
	c.CreateUser("anna", "--role", "admin")
	late := c.Nodes[2]
	c.Kill(late)
	harness.Eventually(t, "enable the policy", func() error {
		_, err := c.Nodes[0].TryCLI("", "security", "enable")
		return err
	})
	if status := c.CLI("security", "status"); !strings.Contains(status, "Node 3 is offline") {
		t.Errorf("the status does not name the offline node:\n%s", status)
	}
	secure := kgo.DialTLSConfig(harness.Trusting(t, c.CLI("cluster", "ca")))
	c.Kill(c.Nodes[0])
	c.Kill(c.Nodes[1])
	harness.Must(t, late.Spawn())
	harness.Promptly(t, 100*time.Millisecond, "the node listens", func() error { _, err := late.Get("/healthz"); return err })
	policyRefusesAnonymous(t, late)
	harness.Must(t, c.Nodes[0].Spawn())
	for ctx := harness.Context(t); !box.Ready(late.HTTP) && ctx.Err() == nil; {
		policyRefusesAnonymous(t, late)
	}
	policyRefusesAnonymous(t, late)
	harness.Must(t, policyMetadata(late.Kafka, secure, scramLogin("anna")))
}

func TestPolicyAndOlderReleases(t *testing.T) {
	for _, commit := range []string{"cd9cfdc", "1fd5b15"} {
		t.Run(commit, func(t *testing.T) {
			old := harness.ReleasedBinary(t, commit)
			c := startCluster(t, harness.Config{Nodes: 3, Binary: old})
			first, last := c.Nodes[0], c.Nodes[2]
			first.As("").CLI("produce", "readings", "kept")
			c.Kill(c.Nodes...)
			for _, n := range c.Nodes {
				n.Use(harness.Binary(t))
			}
			c.Start()
			c.CreateUser("bert", "--role", "admin")
			c.CLI("security", "enable", "--yes")
			for _, n := range c.Nodes {
				policyRefusesAnonymous(t, n)
			}
			login := []string{"--bootstrap", last.Kafka, "--user", "bert", "--password-file", c.File("password", harness.Password), "--ca", c.File("ca.pem", c.CLI("cluster", "ca"))}
			if got := c.CLI(append([]string{"consume", "readings", "--from", "start", "--max", "1"}, login...)...); got != "kept\n" {
				t.Errorf("consumed %q", got)
			}

			c.Stop(last)
			last.Use(old)
			policyFails(t, "newer")("", last.Start(harness.Context(t)))
		})
	}
}

// policyNewNode starts a standalone node with default settings, and returns the arguments with which
// it joins the cluster.
func policyNewNode(c *cluster, binary string) (*harness.Node, []string) {
	n := startCluster(c.t, harness.Config{Binary: binary}).Nodes[0]
	address := harness.Address(c.t)
	member := harness.Address(c.t)
	invitation := strings.Fields(c.CLI("cluster", "invite", "--address", member))
	_, port, _ := net.SplitHostPort(address)
	return n, []string{"join", invitation[9], "--port", port, "--secret-file", c.File("secret", invitation[len(invitation)-1])}
}

func TestPolicyAndJoins(t *testing.T) {
	settings := "[kafka]\n\"authorizer.class.name\" = \"org.apache.kafka.metadata.authorizer.StandardAuthorizer\"\n"
	c := startCluster(t, harness.Config{TOML: settings})
	c.CreateUser("anna", "--role", "admin")

	running, join := policyNewNode(c, "")
	policyFails(t, "does not enforce Kafka ACLs. Run `cairn security enable`")(running.TryCLI("", join...))

	stopped, joinStopped := policyNewNode(c, "")
	c.Stop(stopped)
	c.CLI(append(joinStopped, "--data", stopped.Data())...)
	policyFails(t, "does not enforce Kafka ACLs")("", stopped.Start(harness.Context(t)))

	c.CLI("security", "enable", "--yes")
	released := harness.ReleasedBinary(t, "1fd5b15")
	old, joinOld := policyNewNode(c, released)
	policyFails(t, "too old for this cluster")(harness.Run(old.Command(harness.Context(t), released, joinOld...), ""))

	_, err := running.TryCLI("", join...)
	harness.Must(t, err)
	harness.Must(t, os.Remove(filepath.Join(stopped.Data(), "security.json")))
	c.Start(stopped)
	for _, n := range []*harness.Node{running, stopped} {
		harness.Must(t, n.Ready(harness.Context(t)))
		policyRefusesAnonymous(t, n)
	}
	harness.Eventually(t, "the status has no problem", func() error { _, err := running.TryCLI("", "security", "status"); return err })

	c.CLI("security", "disable")
	policyFails(t, "unlike node 1, nodes 2, 3 do not enforce Kafka ACLs")(running.TryCLI("", "doctor"))
}

// policyReadOnlyRequest opens a session that accepts a read-only server, and lists the root znode.
const policyReadOnlyRequest = "\x00\x00\x00\x2d" + "\x00\x00\x00\x00" + "\x00\x00\x00\x00\x00\x00\x00\x00" + "\x00\x00\x27\x10" +
	"\x00\x00\x00\x00\x00\x00\x00\x00" + "\x00\x00\x00\x10" + "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00" + "\x01" +
	"\x00\x00\x00\x0e" + "\x00\x00\x00\x01" + "\x00\x00\x00\x08" + "\x00\x00\x00\x01/" + "\x00"

// An ensemble from zoo.cfg has no join secret, and can serve reads without a quorum.
func TestPolicyWithZooCfg(t *testing.T) {
	servers := "tickTime=500\ninitLimit=10\nsyncLimit=5\n"
	for id := 1; id <= 3; id++ {
		peer := harness.Address(t)
		servers += fmt.Sprintf("server.%d=%s:%d\n", id, peer, id)
	}
	member := func(id string) harness.Config {
		home := filepath.Dir(harness.File(t, "myid", id))
		return harness.Config{
			Prefix: []string{"env", "JVMFLAGS=-Dreadonlymode.enabled=true"},
			Flags:  []string{"--zoo-cfg", harness.File(t, "zoo.cfg", servers+"clientPort=2181\ndataDir="+home+"\n")},
		}
	}
	c := &cluster{harness.NewCluster(t, member("1")), t}
	c.Add(member("2"))
	c.Add(member("3"))
	c.Start()
	c.CreateUser("anna", "--role", "admin")
	c.CLI("zk", "create", "/wages", "private")
	last := c.Nodes[2]
	if !strings.Contains(policyExchange(last.ZooKeeper, policyReadOnlyRequest), "wages") {
		t.Fatal("the open ensemble does not list the znode")
	}
	c.CLI("security", "enable", "--yes", "--no-tls")
	certificate := policyCertificate(c, "anna")
	harness.Must(t, policyListZnodes(last.ZooKeeper, certificate))

	c.Kill()
	harness.Must(t, last.Spawn())
	harness.Promptly(t, 100*time.Millisecond, "read-only mode", func() error {
		if strings.Contains(policyExchange(last.ZooKeeper, policyReadOnlyRequest), "wages") {
			t.Fatal("a node without a quorum serves an anonymous client")
		}
		if got := policyExchange(last.ZooKeeper, "srvr"); !strings.Contains(got, "read-only") {
			return errors.New(got)
		}
		return nil
	})
	if strings.Contains(policyExchange(last.ZooKeeper, policyReadOnlyRequest), "wages") {
		t.Fatal("a read-only node serves an anonymous client")
	}

	// Replace a disk, as the manual says.
	c.Start(c.Nodes[:2]...)
	harness.Must(t, last.Ready(harness.Context(t)))
	c.CLI("security", "enable", "--no-tls", "--open-node-port")
	policyFails(t, "between nodes is unauthenticated")(c.Nodes[0].TryCLI("", "security", "status"))
	c.Kill(last)
	harness.Must(t, os.RemoveAll(last.Data()))
	c.Start(last)
	c.CLI("security", "enable", "--no-tls")
	c.CLI("security", "status")
	policyRefusesAnonymous(t, last)
	harness.Must(t, policyListZnodes(last.ZooKeeper, certificate))
}

// A node that has joined, but has no data of the cluster yet, already requires a login.
func TestPolicyAppliesBeforeTheFirstContact(t *testing.T) {
	c := startCluster(t, harness.Config{})
	c.CreateUser("anna", "--role", "admin")
	c.CLI("security", "enable")
	n, join := policyNewNode(c, "")
	c.Stop(n)
	c.CLI(append(join, "--data", n.Data())...)
	c.Kill(c.Nodes[0])
	harness.Must(t, n.Spawn())
	harness.Promptly(t, 100*time.Millisecond, "the node listens", func() error { _, err := n.Get("/healthz"); return err })
	_, err := n.Get("/cluster")
	policyFails(t, "401")("", err)
	if got := policyExchange(n.ZooKeeper, "conf"); !strings.Contains(got, "security policy") {
		t.Errorf("a four-letter word returns %q", got)
	}
}
