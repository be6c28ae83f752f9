//go:build mqtt

package mqtt

import (
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/eclipse/paho.mqtt.golang/packets"

	"cairn/test/harness"
)

const (
	movedDevices  = 47 // beside panel, flows and backup
	movedRetained = 3000

	movedACLs = `pattern readwrite plant/%u/#
pattern readwrite status/id-%c
pattern deny plant/+/secret
pattern read broadcast/#
pattern readwrite end/%u

user panel
topic read #
topic deny plant/dev1/#

user flows
topic read plant/+/live
topic write broadcast/flows

user backup
topic #
topic read $SYS/#
`
	// The flow copies each reading to a forbidden topic, and to an allowed one.
	movedFlows = `[
{"id": "tab", "type": "tab"},
{"id": "broker", "type": "mqtt-broker", "broker": %q, "port": %q, "protocolVersion": "4", "keepalive": "60", "cleansession": true},
{"id": "in", "z": "tab", "type": "mqtt in", "broker": "broker", "topic": "plant/#", "qos": "1", "datatype": "utf8", "wires": [["no", "yes"]]},
{"id": "no", "z": "tab", "type": "mqtt out", "broker": "broker", "topic": "broadcast/forbidden", "qos": "0"},
{"id": "yes", "z": "tab", "type": "mqtt out", "broker": "broker", "topic": "broadcast/flows", "qos": "0"}]`
)

var (
	movedPasswords = map[string]string{"panel": "panel", "flows": "flows", "backup": harness.Password}
	backupLogin    = login{user: "backup", password: harness.Password}
)

// writeMosquitto writes the files of a site's broker, and returns the path of the main one.
func writeMosquitto(t *testing.T, address, cloud string) string {
	passwords := harness.File(t, "passwd", "")
	for i := range movedDevices {
		harness.Output(t, "", "mosquitto_passwd", "-H", []string{"sha512", "sha512-pbkdf2"}[i%2], "-b", passwords, fmt.Sprint("dev", i), fmt.Sprint(i))
	}
	for user, password := range movedPasswords {
		harness.Output(t, "", "mosquitto_passwd", "-b", passwords, user, password)
	}
	bridge := harness.File(t, "bridge.conf", fmt.Sprintf("connection cloud\naddress %s\ntopic # both 1 shared/ site7/\n", cloud))
	host, port, _ := net.SplitHostPort(address)
	return harness.File(t, "mosquitto.conf", fmt.Sprintf("user root\nsys_interval 1\nlistener %s %s\npassword_file %s\nacl_file %s\ninclude_dir %s\n",
		port, host, passwords, harness.File(t, "acl", movedACLs), filepath.Dir(bridge)))
}

func (c *conn) retain(topic, payload string, qos byte) (err error) {
	header := packets.FixedHeader{MessageType: packets.Publish, Qos: qos, Retain: true}
	(&packets.PublishPacket{FixedHeader: header, TopicName: topic, MessageID: 1, Payload: []byte(payload)}).Write(c.buffer)
	if qos > 0 {
		_, err = expect[packets.ControlPacket](c)
	}
	if qos == 2 && err == nil {
		c.writeAck(packets.Pubrel, 1)
		_, err = expect[*packets.PubcompPacket](c)
	}
	return err
}

func fillRetained(t *testing.T, address string) {
	writer := connect(t, address, backupLogin)
	for i := range movedRetained - 3 {
		harness.Must(t, writer.retain(fmt.Sprintf("plant/dev%d/%d", i%movedDevices, i), fmt.Sprint("\xff", i), byte(i%3)))
	}
	harness.Must(t, writer.retain("plant/dev2/secret", "key", 1), writer.retain("broadcast/version", "7", 1))
	host, port, _ := net.SplitHostPort(address)
	harness.Output(t, "", "mosquitto_pub", "-h", host, "-p", port, "-u", "backup", "-P", harness.Password, "-V", "5", "-q", "1", "-r", "-t", "config", "-m", "{}",
		"-D", "publish", "content-type", "application/json", "-D", "publish", "user-property", "unit", "°C")
}

func startNodeRED(t *testing.T, address string) {
	host, port, _ := net.SplitHostPort(address)
	dir := t.TempDir()
	for name, content := range map[string]string{
		"settings.js":     "module.exports = {httpAdminRoot: false, httpNodeRoot: false, credentialSecret: false, mqttReconnectTime: 500, telemetry: {enabled: false}}",
		"flows.json":      fmt.Sprintf(movedFlows, host, port),
		"flows_cred.json": `{"broker": {"user": "flows", "password": "flows"}}`,
	} {
		harness.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	harness.Spawn(t, "node", nodeRED, "--userDir", dir, filepath.Join(dir, "flows.json"))
}

// observe returns what unchanged clients get from the broker at an address.
func observe(t *testing.T, address, cloud string) []string {
	host, port, _ := net.SplitHostPort(address)
	seen := harness.Output(t, "", python, harness.Source(t, "test/suites/mqtt/testdata/paho_move.py"), host, port, fmt.Sprint(movedDevices)) +
		harness.Output(t, "", "env", "NODE_PATH="+nodeModules, "node", harness.Source(t, "test/suites/mqtt/testdata/mqtt_move.cjs"), host, port)

	// Node-RED's answer is the first message that is not retained, so the forbidden one was dropped.
	// The retained reading reaches it whenever it has connected.
	reader, writer := connect(t, address, backupLogin), connect(t, address, backupLogin)
	harness.Must(t, reader.subscribe("broadcast/+", 0))
	wantMessage(t, reader, "broadcast/version")
	harness.Must(t, writer.retain("plant/dev3/live", "21", 1))
	wantMessage(t, reader, "broadcast/flows")
	harness.Must(t, writer.retain("plant/dev3/live", "", 1))
	wantMessage(t, reader, "broadcast/flows")

	// An echo would arrive before the next message.
	near, far := connect(t, address, backupLogin), connect(t, cloud, login{})
	harness.Must(t, near.subscribe("shared/#", 0), far.subscribe("site7/#", 0))
	for i := range 4 {
		from, prefix := writer, "shared/"
		if i%2 == 1 {
			from, prefix = connect(t, cloud, login{}), "site7/"
		}
		harness.Must(t, from.publish(fmt.Sprint(prefix, i)))
		wantMessage(t, near, fmt.Sprint("shared/", i))
		wantMessage(t, far, fmt.Sprint("site7/", i))
	}
	return strings.Split(seen, "\n")
}

// awaitBridge waits until the bridge has subscribed at the cloud's broker.
func awaitBridge(t *testing.T, address, cloud string) {
	near, far := connect(t, address, backupLogin), connect(t, cloud, login{})
	harness.Must(t, near.subscribe("shared/ready", 0), far.retain("site7/ready", "1", 1))
	wantMessage(t, near, "shared/ready")
	harness.Must(t, far.retain("site7/ready", "", 1))
	for {
		p, err := expect[*packets.PublishPacket](near)
		if harness.Must(t, err); len(p.Payload) == 0 {
			return
		}
	}
}

func TestMoveFromMosquitto(t *testing.T) {
	address, cloud := harness.Address(t), harness.Address(t)
	host, port, _ := net.SplitHostPort(cloud)
	harness.Spawn(t, "mosquitto", "-c", harness.File(t, "cloud.conf", fmt.Sprintf("user root\nlistener %s %s\nallow_anonymous true\n", port, host)))
	connect(t, cloud, login{})
	conf := writeMosquitto(t, address, cloud)
	old := harness.Spawn(t, "mosquitto", "-c", conf)
	startNodeRED(t, address)
	fillRetained(t, address)
	awaitBridge(t, address, cloud)
	before := observe(t, address, cloud)

	c := startCluster(t, harness.Config{})
	n := c.Nodes[0]
	run := func(user, want string, flags ...string) {
		t.Helper()
		out, err := n.TryCLI(movedPasswords[user], slices.Concat([]string{"mqtt", "import", conf, "--mosquitto-user", user}, flags)...)
		if text := fmt.Sprint(out, err); !strings.Contains(text, want) {
			t.Fatalf("the import prints no %q:\n%s", want, text)
		}
	}
	run("backup", "does not enforce ACLs", "--yes")
	c.CreateUser(harness.Admin, "--role", "admin")
	c.CLI("security", "enable", "--no-tls", "--yes")
	run("panel", "may not read every topic", "--yes")
	run("backup", "add --yes")
	run("backup", "Users: 50 to create", "--dry-run")
	run("backup", fmt.Sprintf("Mosquitto has %d outside $SYS. These are all, because", movedRetained), "--yes")
	run("backup", "already has everything", "--yes")
	writer := connect(t, address, backupLogin)
	harness.Must(t, writer.retain("late", "1", 1))
	run("backup", "Retained messages: 1 to copy, 3000 already present", "--yes")
	harness.Must(t, writer.retain("late", "", 1))
	run("backup", "read back", "--yes", "--prune")
	c.CLI("diff", c.File("site.toml", c.CLI("export")))

	old.Kill()
	n.Configure(fmt.Sprintf("mqtt-listen = %q", address))
	c.Restart()
	c.hub()
	c.CLI("connect", "resume", "cloud")
	awaitBridge(t, address, cloud)
	after := observe(t, address, cloud)
	for i := range min(len(before), len(after)) {
		if before[i] != after[i] {
			t.Fatalf("line %d was\n%s\nand is now\n%s", i, before[i], after[i])
		}
	}
	refusals := strings.Count(strings.Join(after, "\n"), " refused")
	if t.Logf("%d equal lines, with %d refusals", len(after), refusals); len(before) != len(after) || len(after) < 2*movedRetained || refusals < movedDevices {
		t.Errorf("%d lines before, and %d after", len(before), len(after))
	}
	if err := n.As("backup").API("GET", "/mqtt/retained", nil, nil); err == nil {
		t.Error("an imported user can use HTTP")
	}
	c.CLI("user", "passwd", "backup", "--password-file", c.File("password", harness.Password))
	harness.Eventually(t, "HTTP with a new password", func() error { return n.As("backup").API("GET", "/mqtt/retained?filter=config", nil, nil) })
}

func TestOwnCertificate(t *testing.T) {
	c, address := harness.NewCluster(t, harness.Config{}), harness.Address(t)
	certificate, key := filepath.Join(c.Dir, "server.crt"), filepath.Join(c.Dir, "server.key")
	issue := func(name string) {
		harness.Output(t, "", "openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "90", "-subj", "/CN="+name, "-out", certificate, "-keyout", key)
	}
	presents := func(suite uint16, name string) error {
		config := &tls.Config{InsecureSkipVerify: true, ServerName: "another.example", MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{suite}}
		secure, err := tls.Dial("tcp", address, config)
		if err != nil {
			return err
		}
		defer secure.Close()
		got := secure.ConnectionState().PeerCertificates[0].Subject.CommonName
		return harness.Expect(got == name, "%s gets the certificate of %s", tls.CipherSuiteName(suite), got)
	}
	issue("first")
	c.Nodes[0].Configure(fmt.Sprintf("mqtt-listen = %q\nmqtt-certificate = %q\nmqtt-key = %q", address, certificate, key))
	c.Start()
	harness.Must(t, presents(tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, "first"), presents(tls.TLS_RSA_WITH_AES_128_CBC_SHA256, "first"),
		presents(tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, "cairn"))
	issue("second")
	harness.Eventually(t, "the new certificate", func() error { return presents(tls.TLS_RSA_WITH_AES_128_GCM_SHA256, "second") })
	if presents(tls.TLS_RSA_WITH_3DES_EDE_CBC_SHA, "second") == nil {
		t.Error("3DES is accepted")
	}
	awaitOutput(t, c.Any(), "no cipher suite for mqtt-certificate", "doctor", "--json")
}

func TestTheFirstUserNamesTheDevicesOfAllNodes(t *testing.T) {
	c := startCluster(t, harness.Config{Nodes: 3})
	connect(t, c.addresses[1], login{id: "tasmota-1", user: "DVES_USER", password: "DVES_PASS"})
	connect(t, c.addresses[1], login{id: "guest"})
	n := c.Nodes[0]
	for _, args := range [][]string{
		{"diff", c.File("site.toml", "[user.ann]\npassword = 'long enough'\n")},
		{"user", "create", "ann", "--password-file", c.File("password", harness.Password)},
	} {
		out, _ := n.Command(harness.Context(t), harness.Binary(t), args...).CombinedOutput()
		if text := string(out); !strings.Contains(text, `"tasmota-1" at 127.0.0.1`) || strings.Contains(text, "guest") || strings.Contains(text, "DVES_PASS") {
			t.Errorf("%s prints %s", args[0], out)
		}
	}
	awaitOutput(t, c.Nodes[1], "mqtt-logins-unknown", "doctor", "--json")
}
