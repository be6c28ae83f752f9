package services_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"cairn/engine/node"
)

// deny forbids a user everything with a topic, when connecting from the given host or "*".
func (c *cluster) deny(user, host, topic string) {
	c.t.Helper()
	acl := kadm.NewACLs().Topics(topic).ResourcePatternType(kadm.ACLPatternLiteral).Deny("User:" + user).DenyHosts(host).Operations(kadm.OpAll)
	if results := must(kadm.NewClient(c.kafka()).CreateACLs(c.t.Context(), acl))(c.t); results[0].Err != nil {
		c.t.Fatal(results[0].Err)
	}
}

func TestAUserWhoCannotReachASASLListenerIsAnonymous(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, clusterOptions{Users: true, Settings: authorizer, Configure: func(_ int, cfg *node.Config, deps *node.Deps) {
		bindTo("0.0.0.0", cfg, deps)
		cfg.Kafka.Settings["listeners"] = "PLAINTEXT://0.0.0.0:0,SASL_PLAINTEXT://127.0.0.1:0"
		cfg.Kafka.Settings["allow.everyone.if.no.acl.found"] = "true"
	}})
	for _, topic := range []string{"hers", "public", "denied", "free"} {
		c.createSpreadTopic(topic, 1)
	}
	c.allow("ANONYMOUS", "*", "public")
	c.allow("ANONYMOUS", "*", "denied")
	c.deny("alice", "*", "denied")
	c.allow("alice", "*", "hers")
	eventually(t, "the ACLs apply", func() bool { return c.as("bob").produceTo("hers", 0).Status == 403 })
	c.as("alice").awaitProduce("hers", 0).want(200)
	c.as("admin").remote().overTLS().awaitProduce("hers", 0).want(200)
	for _, alice := range []client{c.as("alice").remote().overTLS(), c.as("alice").with("Via", "1.1 proxy")} {
		alice.awaitProduce("hers", 0).wantError(403, "topic_authorization_failed")
		alice.awaitProduce("public", 0).want(200)
		alice.awaitProduce("free", 0).want(200)
		alice.awaitProduce("denied", 0).wantError(403, "topic_authorization_failed")
	}
	c.as("viewer").remote().overTLS().awaitProduce("free", 0).wantError(403, "topic_authorization_failed")
}

func TestPretendingToBeAProxyEvadesNoACL(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, clusterOptions{Nodes: 2, Settings: authorizer, Configure: func(_ int, cfg *node.Config, deps *node.Deps) { bindTo("0.0.0.0", cfg, deps) }})
	c.createSpreadTopic("not-here", 2)
	c.createSpreadTopic("only-here", 2)
	c.deny("ANONYMOUS", "127.0.0.1", "not-here")
	c.allow("ANONYMOUS", "*", "not-here")
	c.allow("ANONYMOUS", "127.0.0.1", "only-here")
	local := c.anonymous()
	for partition := range 2 {
		eventually(t, "the ACLs apply", func() bool { return local.produceTo("only-here", partition).Status == 200 })
		local.remote().awaitProduce("not-here", partition).want(200)
		for _, proxied := range []client{local.with("Via", "1.1 proxy"), local.with("X-Forwarded-For", remoteClient), local.with("Host", "edge.example")} {
			proxied.awaitProduce("not-here", partition).wantError(403, "topic_authorization_failed")
			proxied.awaitProduce("only-here", partition).wantError(403, "topic_authorization_failed")
		}
	}
}

// Only a firewall protects Kafka and ZooKeeper here, and the node cannot see it.
func TestAnUpgradeExposesNoDataUntilItIsAllowed(t *testing.T) {
	skipIfShort(t)
	for name, x := range map[string]struct {
		upgraded bool
		setting  string
		want     int
	}{"new": {false, "", 200}, "new and closed": {false, "admins", 403}, "upgraded": {true, "", 403}, "upgraded and opened": {true, "all", 200}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, clusterOptions{Configure: func(_ int, cfg *node.Config, deps *node.Deps) {
				bindTo("0.0.0.0", cfg, deps)
				if cfg.HTTPData = x.setting; !x.upgraded {
					return
				}
				const released = "format = 1\nid = 1\ncluster = \"AAAAAAAAAAAAAAAAAAAAAQ\"\nsettings = \"strict\"\n"
				must(0, os.MkdirAll(cfg.Data, 0o700))(t)
				must(0, os.WriteFile(filepath.Join(cfg.Data, "box.toml"), []byte(released), 0o600))(t)
			}})
			c.anonymous().remote().wantAccess(x.want, x.want)
			c.anonymous().wantAccess(x.want, x.want) // a TCP forwarder looks like a local client
			c.anonymous().remote().do("GET", "/cluster", nil).want(200)
			c.owner().wantAccess(200, 200)
			for _, r := range readOpenAPI(c).routes() {
				if x.want == 403 && (r.Access == "kafka" || r.Access == "zookeeper") {
					p := c.anonymous().do(r.method, wildcard.ReplaceAllString(r.path, "1"), nil).wantError(403, "http_data_disabled")
					if !strings.Contains(p.Message, "http-data") {
						t.Error(p.Message)
					}
				}
			}
			c.createUser("prometheus", "viewer", true)
			c.createUser("admin", "admin", false)
			c.as("prometheus").remote().overTLS().wantAccess(x.want, x.want)
			c.as("admin").remote().overTLS().wantAccess(200, 200)
		})
	}
}
