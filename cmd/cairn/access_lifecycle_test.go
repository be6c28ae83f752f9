package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"cairn/configs"
	"cairn/engine/auth/policy"
	"cairn/engine/node"
	"cairn/platform/identity"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// withSettings starts a node in a data directory, with settings as name=value.
func withSettings(t *testing.T, data string, settings ...string) *networkNode {
	t.Helper()
	c := configs.Defaults()
	for _, setting := range append(settings, "data="+data) {
		name, value, _ := strings.Cut(setting, "=")
		must(t, c.Set(name, value))
	}
	must(t, c.Finish())
	return openNetworkNode(t, &c, func(nc *node.Config) {
		if secret, err := identity.ParseSecret(c.SecretFile); err == nil { // the setting stands for its file
			nc.Secret = &secret
		}
	})
}

// earlierDirectory returns a data directory that a release without the network rule has created.
func earlierDirectory(t *testing.T) string {
	data := t.TempDir()
	must(t, os.WriteFile(filepath.Join(data, "box.toml"), []byte("format = 1\nid = 1\ncluster = \"earlier\"\nsettings = \"strict\"\nhttp = \"data\"\n"), 0o600))
	return data
}

// wantOpen fails the test unless exactly these ports serve an anonymous client on another machine.
func (n *networkNode) wantOpen(titles ...string) {
	n.t.Helper()
	n.try("", "topic create readings")
	var open []string
	for _, p := range accessProbes {
		listens := p.protocol == policy.Kafka || n.Addresses()[p.protocol] != nil
		if listens && p.succeeds(n.t.Context(), n, accessCaller{from: otherMachine}) {
			open = append(open, p.title)
		}
	}
	if !slices.Equal(open, titles) {
		n.t.Errorf("these ports are open: %q, want %q", open, titles)
	}
}

func (n *networkNode) hasFinding(code string) bool {
	return strings.Contains(n.try("", "security status --json").out, fmt.Sprintf("%q", code))
}

func TestOnlyAnExplicitChoiceOpensAPort(t *testing.T) {
	t.Parallel()
	properties := filepath.Join(t.TempDir(), "server.properties")
	must(t, os.WriteFile(properties, []byte("listeners=PLAINTEXT://:9092\n"), 0o600))
	withoutListeners := filepath.Join(t.TempDir(), "server.properties")
	must(t, os.WriteFile(withoutListeners, []byte("num.partitions=3\n"), 0o600))
	for name, c := range map[string]struct{ settings, open []string }{
		"addresses":                   {[]string{"kafka-listen=:9093", "zookeeper-listen=0.0.0.0:2182", "http-listen=:80", "mqtt-listen=:1883"}, nil},
		"one protocol":                {[]string{"lan=true", "mqtt-listen=:1883", "anonymous=mqtt"}, []string{"MQTT"}},
		"HTTP without Kafka":          {[]string{"lan=true", "anonymous=http, ZooKeeper"}, []string{"ZooKeeper"}},
		"Kafka's default":             {[]string{"server-properties=" + withoutListeners}, nil},
		"a join secret":               {[]string{"lan=true", "secret-file=any", "anonymous=kafka"}, []string{"Kafka"}},
		"Kafka's listener":            {[]string{"lan=true", "server-properties=" + properties, "schema-registry-listen=:8081"}, []string{"Kafka"}},
		"Kafka's listener, overruled": {[]string{"server-properties=" + properties, "kafka-listen=:9093"}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withSettings(t, t.TempDir(), c.settings...).wantOpen(c.open...)
		})
	}
}

func TestThePolicyOpensOnlyWhatItsOptionsName(t *testing.T) {
	t.Parallel()
	n := withSettings(t, t.TempDir(), "lan=true")
	n.run("", "security enable --transition")
	n.wantOpen()
	n.run("", "security enable --no-authentication --no-tls --yes")
	n.wantOpen("ZooKeeper") // no ACL allows anonymous Kafka clients anything
	n.run("", "security disable")
	n.wantOpen()
}

func TestAProxyIsNoOperator(t *testing.T) {
	t.Parallel()
	n := withSettings(t, t.TempDir())
	for name, edit := range map[string]func(*http.Request){
		"a header": func(r *http.Request) { r.Header.Set("X-Forwarded-For", "127.0.0.1") },
		"a host":   func(r *http.Request) { r.Host = "cairn.example.com" },
	} {
		for _, path := range []string{"/api/v1/users", "/debug/pprof/", "/commands/dump", "/metrics"} {
			direct := n.status(t.Context(), policy.HTTP, path, accessCaller{from: thisMachine}, nil)
			proxied := n.status(t.Context(), policy.HTTP, path, accessCaller{from: thisMachine}, edit)
			if direct != http.StatusOK || proxied != http.StatusUnauthorized {
				t.Errorf("%s has the status %d, and %d with %s", path, direct, proxied, name)
			}
		}
	}
}

func TestAnOpenPortDoesNotManageUsers(t *testing.T) {
	t.Parallel()
	properties := filepath.Join(t.TempDir(), "server.properties")
	must(t, os.WriteFile(properties, []byte("listeners=PLAINTEXT://:9092\n"), 0o600))
	declared := "server-properties=" + properties
	for name, c := range map[string]struct {
		node   *networkNode
		remote bool
	}{
		"anonymous":        {withSettings(t, t.TempDir(), "lan=true", "anonymous=true"), false},
		"Kafka's listener": {withSettings(t, t.TempDir(), declared), false},
		"upgraded":         {withSettings(t, earlierDirectory(t), declared), true},
	} {
		for from, want := range map[*net.IP]bool{&thisMachine: true, &otherAccount: false, &otherMachine: c.remote} {
			dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
				return c.node.dial(ctx, policy.Kafka, accessCaller{from: *from})
			}
			client, err := kgo.NewClient(kgo.SeedBrokers("node"), kgo.Dialer(dial))
			must(t, err)
			user := kadm.UpsertSCRAM{User: "eve", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "a-test-password"}
			results, err := kadm.NewClient(client).AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{user})
			client.Close()
			if err = errors.Join(err, results.Error()); (err == nil) != want || (err != nil && !errors.Is(err, kerr.ClusterAuthorizationFailed)) {
				t.Errorf("%s, from %v: %v", name, *from, err)
			}
		}
	}
}

func TestGeneratedCredentialsGiveWay(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	must(t, withSettings(t, data).Close()) // the first start is on loopback
	n := withSettings(t, data, "lan=true")
	password, secret := n.run("", "user initial-password"), n.run("", "cluster secret")
	must(t, n.Close())

	n = withSettings(t, data, "lan=true")
	if n.run("", "user initial-password") != password || n.run("", "cluster secret") != secret {
		t.Error("a restart has changed the credentials")
	}
	if r := n.try("", "user delete admin"); !strings.Contains(r.errs, "last admin") {
		t.Errorf("the only admin was deleted: %+v", r)
	}
	remote := accessCaller{from: otherMachine, tls: n.trust(), user: "admin", password: strings.TrimSpace(password)}
	if status := n.status(t.Context(), policy.HTTP, "/api/v1/initial-password", remote, nil); status != http.StatusConflict {
		t.Errorf("another machine gets the password with the status %d", status)
	}
	if r := n.try("a-test-password", "user create admin"); r.code != 0 || !strings.Contains(r.errs, "--role admin") {
		t.Errorf("the loss of the role is not mentioned: %+v", r)
	}
	if r := n.try("", "user initial-password"); r.code == 0 || strings.Contains(n.run("", "user list --json"), `"role":"admin"`) {
		t.Errorf("the owner's user has not replaced the generated one: %+v", r)
	}
	n.run("", "user delete admin")
	must(t, n.Close())

	configured := strings.TrimSpace(cairn("", "cluster", "secret", "new").out)
	n = withSettings(t, data, "lan=true", "secret-file="+configured)
	if got := strings.TrimSpace(n.run("", "cluster secret")); got != configured || n.try("", "user initial-password").code == 0 {
		t.Errorf("the secret is %s, want %s; or a second admin was generated", got, configured)
	}
}

func TestAnUpgradeKeepsAccessAndOpensNothing(t *testing.T) {
	t.Parallel()
	t.Run("open", func(t *testing.T) {
		t.Parallel()
		data := earlierDirectory(t)
		n := withSettings(t, data, "kafka-listen=:9092", "http-listen=:9600")
		n.wantOpen("Kafka", "HTTP: topics")
		must(t, n.Close())

		n = withSettings(t, data, "lan=true", "mqtt-listen=:1883")
		n.wantOpen("Kafka", "HTTP: topics")
		unconfirmed := n.hasFinding("access-inherited")
		n.run("", "security access confirm")
		if !unconfirmed || n.hasFinding("access-inherited") || n.try("", "user initial-password").code == 0 {
			t.Errorf("want a finding only until the confirmation, and no admin:\n%s", n.run("", "security status"))
		}
		if r := n.try("", "security access end"); r.code == 0 || !strings.Contains(r.out, "192.0.2.7") {
			t.Errorf("the recent client is not listed: %+v", r)
		}
		n.wantOpen("Kafka", "HTTP: topics")
		n.run("", "security access end --yes")
		n.wantOpen()
		n.run("", "user initial-password")
	})
	t.Run("a node that required logins", func(t *testing.T) {
		t.Parallel()
		data := earlierDirectory(t)
		must(t, withSettings(t, data, "lan=true").Close()) // stands for another member, which was open
		n := withSettings(t, data, "lan=true", "secret-file=any")
		if status := n.status(t.Context(), policy.HTTP, "/metrics", accessCaller{from: otherMachine}, nil); status != http.StatusForbidden {
			t.Errorf("/metrics has the status %d", status)
		}
	})
	t.Run("loopback", func(t *testing.T) {
		t.Parallel()
		data := earlierDirectory(t)
		must(t, withSettings(t, data).Close())
		n := withSettings(t, data, "lan=true")
		n.wantOpen()
		n.run("", "user initial-password")
		if n.hasFinding("access-inherited") {
			t.Error("a node without open ports has the finding")
		}
	})
	t.Run("logins without ACLs", func(t *testing.T) {
		t.Parallel()
		data := earlierDirectory(t)
		n := withSettings(t, data, "lan=true", "secret-file=any")
		n.run("a-test-password", "user create sensor")
		must(t, n.Close())
		n = withSettings(t, data, "lan=true", "secret-file=any", "kafka-listen=:9093")
		n.wantOpen()
		if !describesTopic(t.Context(), n, accessCaller{from: otherMachine, tls: n.trust(), user: "sensor", password: "a-test-password"}) {
			t.Error("a user without an ACL is locked out")
		}
	})
}
