package main

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"cairn/configs"
	"cairn/engine/auth/policy"
	"cairn/engine/node"
)

// shipping is one way to get a node, with the settings that the repository ships for it.
type shipping struct {
	title string
	apply func(t *testing.T, c *configs.Config) error
	// image means that the node generates no admin, and policy that its setup enables the policy.
	image, policy bool
}

var shippings = []shipping{
	{title: "Binary", apply: func(*testing.T, *configs.Config) error { return nil }},
	{title: "Binary with `--lan`", apply: func(_ *testing.T, c *configs.Config) error { return c.Set("lan", "true") }},
	{title: "Package", apply: packaged},
	{title: "Package with `lan = true`", apply: func(t *testing.T, c *configs.Config) error { return errors.Join(packaged(t, c), c.Set("lan", "true")) }},
	{title: "Container", apply: inContainer},
	{title: "Container with `CAIRN_ANONYMOUS=true`", apply: func(t *testing.T, c *configs.Config) error {
		return errors.Join(inContainer(t, c), c.ReadEnvironment([]string{"CAIRN_ANONYMOUS=true"}))
	}},
	{title: "Compose", apply: withSecretFrom("compose/compose.yaml")},
	{title: "Helm chart", apply: withSecretFrom("kubernetes/chart/templates/statefulset.yaml"), policy: true},
	{title: "Image with a `cairn.toml`", apply: onImage, image: true},
	{title: "Image set up in a browser", apply: onImage, image: true, policy: true},
}

const packaging = "../../packaging/"

func packaged(_ *testing.T, c *configs.Config) error {
	return c.ReadFile(packaging + "files/cairn.toml")
}

func inContainer(t *testing.T, c *configs.Config) error {
	return c.ReadEnvironment(regexp.MustCompile(`CAIRN_\w+=[^"]*`).FindAllString(read(t, packaging+"build/archive.go"), -1))
}

func withSecretFrom(file string) func(*testing.T, *configs.Config) error {
	return func(t *testing.T, c *configs.Config) error {
		secret := regexp.MustCompile(`CAIRN_SECRET_FILE[:,] (?:value: )?([\w/-]+)`).FindStringSubmatch(read(t, packaging+file))
		return errors.Join(inContainer(t, c), c.Set("secret-file", secret[1]))
	}
}

func onImage(t *testing.T, c *configs.Config) error {
	secret := strings.TrimSpace(cairn("", "cluster", "secret", "new").out)
	machine, err := configs.ForMachine([]byte("secret = '" + secret + "'\nexpect = 1\n"))
	name := filepath.Join(t.TempDir(), "cairn.toml")
	return errors.Join(err, os.WriteFile(name, machine.Node, 0o600), c.ReadFile(name), c.Set("secret-file", "secret"))
}

// settings returns the finished settings, with MQTT and the schema registry beside the other ports.
func (s shipping) settings(t *testing.T) *configs.Config {
	c := configs.Defaults()
	must(t, s.apply(t, &c))
	host := "127.0.0.1"
	if c.Lan {
		host = ""
	}
	must(t, errors.Join(c.Set("data", t.TempDir()), c.Set("mqtt-listen", host+":1883"), c.Set("schema-registry-listen", host+":8081"), c.Finish()))
	return &c
}

// needs is what a caller must have.
type needs struct{ unreachable, tls, login, acl, admin, operator bool }

// needsOf derives from the rule what a probe needs. users means that the owner has created a user.
func (s shipping) needsOf(c *configs.Config, p accessProbe, local, users bool) needs {
	if !local && !c.Lan {
		return needs{unreachable: true}
	}
	access := policy.Access{Anonymous: c.Anonymous}
	if s.policy {
		access.Policy = policy.Strictest()
	}
	rule := access.For(policy.Port{Protocol: p.protocol}, local)
	n := needs{tls: rule.TLS == policy.Required, login: rule.Authentication == policy.Required, acl: p.acl && rule.ACLs == policy.Required}
	switch p.protocol {
	case policy.HTTP, policy.SchemaRegistry:
		n.login = n.login || users || (p.acl && c.LocalLogin(policy.Kafka)) || (p.admin && !local)
		n.tls, n.admin, n.operator = n.login && !local, p.admin && n.login, p.admin && !n.login
	default:
		n.login = n.login || c.LocalLogin(p.protocol)
		n.tls = n.tls || (p.protocol == policy.Kafka && c.LocalLogin(p.protocol))
	}
	return n
}

func (n needs) metBy(c accessCaller) bool {
	lacks := []bool{
		n.unreachable, n.tls && c.tls == nil, n.login && c.user == "", n.acl && !c.hasACL && !c.admin, n.admin && !c.admin,
		n.operator && !c.admin && !c.from.Equal(thisMachine),
	}
	return !slices.Contains(lacks, true)
}

func (n needs) String() string {
	var words []string
	for i, needed := range []bool{n.unreachable, n.tls, n.login && !n.admin, n.acl, n.admin, n.operator} {
		if needed {
			words = append(words, [...]string{"not listening", "TLS", "login", "ACL", "admin", "operator"}[i])
		}
	}
	if words == nil {
		return "open"
	}
	return strings.Join(words, ", ")
}

// Each way of shipping, on each port, serves exactly the callers that the rule and the manual name.
func TestAccessOfEachShipping(t *testing.T) {
	t.Parallel()
	for _, s := range shippings {
		t.Run(s.title, func(t *testing.T) {
			t.Parallel()
			c := s.settings(t)
			n := openNetworkNode(t, c, func(nc *node.Config) { nc.GenerateCredentials = !s.image })
			n.run("", "topic create readings")
			trust := n.trust()
			check := func(users bool, callers map[string]accessCaller) {
				for name, caller := range callers {
					for _, p := range accessProbes {
						s.checkProbe(t, n, c, p, users, name, caller)
					}
				}
			}
			callers := map[string]accessCaller{
				"the operator":                 {from: thisMachine},
				"another local account":        {from: otherAccount},
				"a remote client":              {from: otherMachine},
				"a remote client that has TLS": {from: otherMachine, tls: trust},
			}
			if generated := n.try("", "user initial-password"); (generated.code == 0) != (c.Lan && !s.image) {
				t.Fatalf("the generated admin: %+v", generated)
			} else if generated.code == 0 {
				callers["the generated admin"] = accessCaller{from: otherMachine, tls: trust, user: "admin", password: strings.TrimSpace(generated.out), admin: true}
			}
			if !s.policy {
				check(false, callers)
			}

			const password = "a-test-password"
			n.run(password, "user create anna --role admin")
			n.run(password, "user create sensor --zookeeper")
			n.run(password, "user create stranger --zookeeper")
			if s.policy {
				n.run("", "security enable --yes")
			}
			if c.Lan && len(c.Anonymous) == 0 {
				n.run("", "acl allow sensor all --topic readings")
				n.run("", "acl allow sensor all --mqtt readings")
			}
			callers["an admin"] = accessCaller{from: otherMachine, tls: trust, user: "anna", password: password, admin: true}
			callers["a user with an ACL"] = accessCaller{from: otherMachine, tls: trust, user: "sensor", password: password, hasACL: true}
			callers["a user without an ACL"] = accessCaller{from: otherMachine, tls: trust, user: "stranger", password: password}
			callers["a local user without an ACL"] = accessCaller{from: otherAccount, tls: trust, user: "stranger", password: password}
			if len(c.Anonymous) == 0 { // an open port may refuse a password that is sent without TLS
				callers["a user without TLS"] = accessCaller{from: otherMachine, user: "sensor", password: password, hasACL: true}
			}
			check(true, callers)
			for _, path := range []string{"/healthz", "/readyz", "/ca.pem", "/ui/"} {
				if status := n.status(t.Context(), policy.HTTP, path, callers["a remote client"], nil); c.Lan && status != http.StatusOK {
					t.Errorf("%s has the status %d", path, status)
				}
			}
		})
	}
}

func (s shipping) checkProbe(t *testing.T, n *networkNode, c *configs.Config, p accessProbe, users bool, name string, caller accessCaller) {
	t.Helper()
	want := s.needsOf(c, p, !caller.from.Equal(otherMachine), users)
	if got := p.succeeds(t.Context(), n, caller); got != want.metBy(caller) {
		t.Errorf("%s is %q with users=%v, but serves %s: %v", p.title, want, users, name, got)
	}
}

// accessPage is docs/reference/access.md.
func accessPage(t *testing.T) string {
	var p page
	p.report("%s# Default access\n", generated)
	p.prose("These tables show what a client needs on each port, if MQTT and the schema registry listen beside the other ports. " +
		"[Users and TLS](../secure/security.md) explains the rule and its exceptions.")
	p.table("Word | The client")
	p.row("open", "needs nothing.")
	p.row("TLS, login", "must use TLS, or log in as a user.")
	p.row("ACL", "needs an ACL for each operation, unless it is an admin. ZooKeeper's own ACLs always apply.")
	p.row("admin", "must log in as an admin.")
	p.row("operator", "must run as root, as the node's user or in the group `cairn`, and connect to `localhost` without a proxy. An admin can log in instead.")
	for _, local := range []bool{false, true} {
		if local {
			p.report("\n## On the node's machine\n")
			p.prose("This table is for loopback. Once you have created a user, HTTP and the schema registry need a login here too. The Unix socket always has full access.")
		} else {
			p.report("\n## From another machine\n")
			p.prose("`/healthz`, `/readyz`, `/ca.pem`, the console's login page, and ZooKeeper's `ruok`, `srvr` and `isro` need no login. " +
				"Once you have created a user, HTTP and the schema registry need a login despite `anonymous`.")
		}
		head := "Installed as"
		for _, probe := range accessProbes {
			head += " | " + probe.title
		}
		p.table(head)
		for _, s := range shippings {
			cells, c := []string{s.title}, s.settings(t)
			for _, probe := range accessProbes {
				cells = append(cells, s.needsOf(c, probe, local, s.policy || s.image).String())
			}
			p.row(cells...)
		}
	}
	return p.text()
}
