package mosquitto

import (
	"fmt"
	"strings"
	"testing"

	"cairn/engine/api"
)

// newCluster is a cluster on the network with the default settings.
func newCluster() *Cluster {
	return &Cluster{MQTTImportTarget: api.MQTTImportTarget{
		Listening: true, AllowsAnonymous: true, Network: api.MQTTNetworkRule{Login: true, TLS: true, ACLs: true}, ACLsMax: 100,
		Users: []api.MQTTTargetUser{{Name: "admin", Admin: true, Generated: true}},
	}}
}

func TestTheAdviceGivesClientsTheirAccess(t *testing.T) {
	const port, open, passwords, acls, tls = "listener 1883\n", "allow_anonymous true\n", "password_file passwd\n", "acl_file acl\n", "certfile acl\n"
	base := files{"passwd": "pump:" + hash7, "acl": "pattern read a"}
	for _, c := range []struct {
		config, advice string
		blocks         bool
		acls           int
	}{
		{port + open, `set anonymous = "mqtt" on each node`, false, 0},
		{port + open + passwords, `set anonymous = "mqtt" on each node`, false, 0},
		{port + open + tls, "`cairn security enable --no-authentication`", false, 2},
		{port + open + acls, "`cairn security enable --no-tls --no-authentication`", true, 1},
		{port + passwords, `set mqtt-login = "required" and anonymous = "mqtt" on each node`, true, 2},
		{port + passwords + tls, `set mqtt-login = "required" on each node`, true, 2},
		{port + passwords + acls, "`cairn security enable --no-tls`", true, 1},
		{port + passwords + acls + tls, "`cairn security enable`", true, 1},
		{"listener 1883 127.0.0.1\n" + passwords, `set mqtt-login = "required" on each node`, true, 0},
		{"listener 1883 127.0.0.1\n" + open, "", false, 0},
		{"persistence true", "Mosquitto 2 serves only its own machine", false, 0},
	} {
		p := base.with(files{"mosquitto.conf": c.config}).read(t, 0).Plan(newCluster(), false)
		text := fmt.Sprint(p.Remarks)
		opens := strings.Contains(text, "anonymous =")
		if !strings.Contains(text, c.advice) || opens != strings.Contains(c.advice, "anonymous =") || p.Blocked() != c.blocks || len(p.ACLs) != c.acls {
			t.Errorf("%q is blocked: %t, with the ACLs %v and %s", c.config, p.Blocked(), p.ACLs, text)
		}
	}
}

func TestAnImportedUserReplacesTheGeneratedAdmin(t *testing.T) {
	setup := files{"mosquitto.conf": "listener 1883\npassword_file passwd\nacl_file acl", "passwd": "admin:" + hash7 + "\nsuper:" + hash7, "acl": "user admin\ntopic read a"}.read(t, 0)
	for name, c := range map[string]struct {
		change func(*Cluster)
		blocks bool
	}{
		"without a policy":  {func(*Cluster) {}, false},
		"as the caller":     {func(c *Cluster) { c.Caller = "admin" }, true},
		"as the only admin": {func(c *Cluster) { c.HasPolicy = true }, true},
		"beside another admin": {func(c *Cluster) {
			c.HasPolicy, c.Users = true, append(c.Users, api.MQTTTargetUser{Name: "root", Admin: true})
		}, false},
	} {
		cluster := newCluster()
		cluster.AllowsAnonymous, cluster.EnforcesACLs = false, true
		c.change(cluster)
		p := setup.Plan(cluster, false)
		if len(p.Users) != 1 || len(p.ACLs) != 1 || p.Blocked() != c.blocks || !strings.Contains(fmt.Sprint(p.Remarks), "replaces the generated admin") {
			t.Errorf("%s: %s\n%v", name, describe(p), p.Remarks)
		}
	}
}
