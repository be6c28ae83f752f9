//go:build mqtt

package mqtt

import (
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"cairn/test/harness"
)

// Each program in testdata subscribes with a persistent session and disconnects. It then publishes at
// QoS 1 and 2, resumes the session, checks what arrives, and prints "ok" for each of its variants.
func TestClientLibraries(t *testing.T) {
	c := startCluster(t, harness.Config{})
	c.CreateUser("device")
	host, port, _ := net.SplitHostPort(c.addresses[0])
	args := []string{host, port, c.File("ca.pem", c.CLI("cluster", "ca")), "device", harness.Password}
	for _, client := range []struct {
		file     string
		variants int
		command  []string
	}{
		{"paho_client.py", 12, []string{python}},
		{"mqtt.cjs", 8, []string{"env", "NODE_PATH=" + nodeModules, "node"}},
		{"Clients.java", 4, []string{"java", "-XX:TieredStopAtLevel=1", "-cp", classpath}},
	} {
		t.Run(client.file, func(t *testing.T) {
			out := harness.Output(t, "", slices.Concat(client.command, []string{harness.Source(t, "test/suites/mqtt/testdata/"+client.file)}, args)...)
			if strings.Count(out, "ok ") != client.variants {
				t.Errorf("want %d variants:\n%s", client.variants, out)
			}
		})
	}
}

func TestMosquittoClients(t *testing.T) {
	c := startCluster(t, harness.Config{})
	c.Secure()
	c.CreateUser("device")
	c.CLI("acl", "allow", "*", "all", "--mqtt", "plant/{user}/#")
	c.CLI("user", "certificate", "device")
	host, port, _ := net.SplitHostPort(c.addresses[0])
	ca, certificate := c.File("ca.pem", c.CA), c.Dir+"/device.pem"
	for _, version := range []string{"31", "311", "5"} {
		common := []string{"-h", host, "-p", port, "-V", version, "--cafile", ca, "-t", "plant/device/" + version}
		run := func(input, command string, args ...string) string {
			return harness.Output(t, input, slices.Concat(strings.Fields(command), common, args)...)
		}
		pub, sub := "mosquitto_pub -u device -P "+harness.Password, "mosquitto_sub -q 2 -F %q%r%p --cert "+certificate+" --key "+certificate
		run("", sub, "-c", "-i", version, "-E")
		large := strings.Repeat("x", 300_000)
		run("", pub, "-q", "1", "-m", "first")
		run(large, pub, "-q", "2", "-s")
		c.Restart()
		c.hub()
		if got := run("", sub, "-c", "-i", version, "-C", "2"); got != "10first\n20"+large+"\n" {
			t.Errorf("MQTT %s: the session has %.100q", version, got)
		}
		run("", pub, "-q", "1", "-r", "-m", "state")
		if got := run("", sub, "-C", "1"); got != "11state\n" {
			t.Errorf("MQTT %s: the retained message is %q", version, got)
		}
	}
	out, _ := exec.CommandContext(harness.Context(t), "mosquitto_pub", "-h", host, "-p", port, "-V", "5", "--cafile", ca,
		"-u", "device", "-P", harness.Password, "-q", "1", "-t", "plant/other", "-n").CombinedOutput()
	if !strings.Contains(string(out), "Not authorized") {
		t.Errorf("a denied publish prints %q", out)
	}
}

// A bridge in both directions must not get its own messages back.
func TestMosquittoBridge(t *testing.T) {
	for _, version := range []string{"mqttv31", "mqttv311", "mqttv50"} {
		t.Run(version, func(t *testing.T) {
			near, far := startCluster(t, harness.Config{}).addresses[0], harness.Address(t)
			host, port, _ := net.SplitHostPort(far)
			harness.Spawn(t, "mosquitto", "-c", harness.File(t, "mosquitto.conf", fmt.Sprintf(
				"user root\nlistener %s %s\nallow_anonymous true\nconnection cairn\naddress %s\nbridge_protocol_version %s\ntopic both/# both 1\n", port, host, near, version)))
			readers := []*conn{connect(t, near, login{}), connect(t, far, login{})}
			host, port, _ = net.SplitHostPort(near)
			harness.Output(t, "", "mosquitto_pub", "-h", host, "-p", port, "-q", "1", "-r", "-t", "both/ready", "-m", "1")
			for _, r := range readers {
				harness.Must(t, r.subscribe("both/#", 0))
				wantMessage(t, r, "both/ready")
			}
			for i, address := range []string{far, near, far, near} {
				topic := fmt.Sprint("both/", i)
				harness.Must(t, connect(t, address, login{}).publish(topic))
				for _, r := range readers {
					wantMessage(t, r, topic)
				}
			}
		})
	}
}
