//go:build mqtt

package mqtt

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/eclipse/paho.mqtt.golang/packets"

	"cairn/test/harness"
)

// connect retries, because another node may not know a new user yet.
func connect(t *testing.T, address string, l login) (c *conn) {
	t.Helper()
	harness.Eventually(t, "the login of "+l.user, func() (err error) {
		c, err = dial(address, l)
		return err
	})
	t.Cleanup(func() { c.Close() })
	return c
}

func wantRefused(t *testing.T, address string, l login, want error) {
	t.Helper()
	if _, err := dial(address, l); err == nil || want != nil && err != want {
		t.Fatalf("%+v: got %v, want %v", l, err, want)
	}
}

func wantClosed(t *testing.T, c *conn) {
	t.Helper()
	if p, err := expect[packets.ControlPacket](c); err == nil || os.IsTimeout(err) {
		t.Fatalf("the connection is still open: %v, %v", p, err)
	}
}

func wantMessage(t *testing.T, c *conn, topic string) {
	t.Helper()
	if p, err := expect[*packets.PublishPacket](c); err != nil || p.TopicName != topic {
		t.Fatalf("got %v, %v; want a message on %s", p, err, topic)
	}
}

func TestLoginsAndRevocation(t *testing.T) {
	c := startCluster(t, harness.Config{Flags: []string{"--mqtt-login", "required"}})
	at := c.addresses[0]
	wantRefused(t, at, login{user: "factory", password: "default"}, packets.ErrorRefusedNotAuthorised)
	c.CreateUser("admin", "--role", "admin")
	c.CreateUser("viewer", "--role", "viewer")
	c.CreateUser("ann")
	secure := harness.Trusting(t, c.CLI("cluster", "ca"))
	wantRefused(t, at, login{tls: secure}, packets.ErrorRefusedNotAuthorised)
	for _, l := range []login{{user: "ann", password: "wrong"}, {user: "ann"}, {user: "admin", password: harness.Password}} {
		wantRefused(t, at, l, packets.ErrorRefusedBadUsernameOrPassword)
	}
	awaitOutput(t, c.Any(), "mqtt-logins-refused", "doctor", "--json")
	admin := connect(t, at, login{user: "admin", password: harness.Password, tls: secure})
	harness.Must(t, connect(t, at, login{id: "screen", user: "viewer", password: harness.Password}).publish("a"))
	awaitOutput(t, c.Any(), "screen: publish to a", "mqtt", "status") // MQTT 3 cannot refuse it

	c.CLI("user", "certificate", "ann")
	file := filepath.Join(c.Dir, "ann.pem")
	certificate, err := tls.LoadX509KeyPair(file, file)
	harness.Must(t, err, os.Remove(file))
	certified := login{user: "ignored", tls: secure.Clone()}
	certified.tls.Certificates = []tls.Certificate{certificate}
	byCertificate, byPassword := connect(t, at, certified), connect(t, at, login{id: "boiler", user: "ann", password: harness.Password, will: "will"})
	wantRefused(t, at, login{id: "boiler", user: "viewer", password: harness.Password}, nil)
	c.CLI("user", "certificate", "ann", "--renew")
	wantClosed(t, byCertificate)
	wantRefused(t, at, certified, nil)
	harness.Must(t, byPassword.publish("a"), byPassword.subscribe("b", 1))
	harness.Must(t, c.Any().API("DELETE", "/users/ann", nil, nil))
	wantClosed(t, byPassword)
	harness.Must(t, admin.publish("a"))
	harness.Until(t, "the end of the session", func() bool { return !strings.Contains(c.CLI("mqtt", "clients"), "boiler") })

	wantRefused(t, at, login{tls: &tls.Config{}}, nil)
	awaitOutput(t, c.Any(), "TLS handshake failed", "doctor", "--json")
	wantRefused(t, at, login{will: "#"}, nil)
	awaitOutput(t, c.Any(), "no valid CONNECT", "doctor", "--json")
}

// The clients use a node other than the hub's, where their rights are checked.
func TestPolicyAndACLs(t *testing.T) {
	c := startCluster(t, harness.Config{Nodes: 3})
	c.CreateUser("admin", "--role", "admin")
	c.CreateUser("boiler")
	c.CreateUser("panel")
	c.CLI("security", "enable", "--transition")
	c.Restart() // or the nodes would replace their plaintext connections during the test
	hub := c.hub()
	at, secure := c.addresses[hub.ID%3], harness.Trusting(t, c.CLI("cluster", "ca"))
	as := func(user string) login { return login{user: user, password: harness.Password, tls: secure} }
	conn, boiler, panel, admin := connect(t, at, login{}), connect(t, at, as("boiler")), connect(t, at, as("panel")), connect(t, at, as("admin"))
	harness.Must(t, conn.publish("a"), boiler.publish("plant/boiler/t"))
	awaitOutput(t, hub, "plant/boiler/t", "security", "enable", "--dry-run")
	hub.CLI("acl", "allow", "*", "write", "--mqtt", "plant/{user}/#")
	if out := fmt.Sprint(hub.TryCLI("", "security", "enable", "--dry-run")); strings.Contains(out, "plant/boiler/t") || !strings.Contains(out, "not authenticated") {
		t.Fatalf("only the guest should be listed:\n%s", out)
	}
	hub.CLI("security", "enable", "--yes")
	wantClosed(t, conn)
	wantRefused(t, at, login{user: "boiler", password: harness.Password}, nil)
	awaitOutput(t, c.Nodes[hub.ID%3], "required login or TLS", "doctor", "--json")
	if panel.subscribe("#", 0) == nil {
		t.Fatal("a user without an ACL may subscribe")
	}

	const allow, deny = "[[mqtt_acl]]\nuser = 'panel'\noperations = ['read']\nfilter = 'plant/#'\n",
		"[[mqtt_acl]]\nuser = 'User:panel'\noperations = 'all'\nfilter = '+/+/key'\npermission = 'deny'\n"
	hub.CLI("apply", c.File("site.toml", allow+deny))
	hub.CLI("diff", c.File("export.toml", hub.CLI("export")))
	harness.Must(t, panel.subscribe("#", 0), admin.publish("office"), boiler.publish("plant/boiler/key"), boiler.publish("plant/boiler/t"))
	wantMessage(t, panel, "plant/boiler/t")
	hub.CLI("apply", c.File("site.toml", allow),
		"--allow-loss", `mqtt_acl/deny "panel" read +/+/key`, "--allow-loss", `mqtt_acl/deny "panel" write +/+/key`)
	harness.Must(t, boiler.publish("plant/boiler/key"))
	wantMessage(t, panel, "plant/boiler/key")

	foreignWill := as("boiler")
	foreignWill.will = "plant/panel/state"
	connect(t, at, foreignWill).Close()
	awaitOutput(t, hub, "will on plant/panel/state", "doctor")
	hub.CLI("acl", "remove", "*", "--all-mqtt")
	if out := hub.CLI("acl", "list", "--mqtt"); strings.Contains(out, "{user}") || !strings.Contains(out, "plant/#") {
		t.Fatalf("the ACL for all users is not removed:\n%s", out)
	}
	harness.Must(t, boiler.publish("plant/boiler/t"), admin.publish("plant/last"))
	wantMessage(t, panel, "plant/last") // neither the will nor the denied message

	c.Restart(hub)
	awaitOutput(t, c.hub(), "publish to plant/boiler/t", "mqtt", "status")
	c.hub().CLI("acknowledge", "mqtt")
	if out := fmt.Sprint(c.hub().TryCLI("", "doctor", "--json")); strings.Contains(out, "mqtt-messages-dropped") {
		t.Errorf("an acknowledged loss is reported: %s", out)
	}
}
