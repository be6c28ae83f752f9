//go:build mqtt

package mqtt

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"cairn/test/harness"
)

const prepare = `need javac openjdk-17-jdk-headless; need npm npm; python_env paho
jars=mqtt-clients-1.4.2-1.2.5
maven_jars $jars com.hivemq:hivemq-mqtt-client:1.4.2 org.eclipse.paho:org.eclipse.paho.client.mqttv3:1.2.5
modules=mqtt-js-$(cksum <"$root/test/suites/mqtt/testdata/package-lock.json" | cut -d" " -f1)
fetch() { cp "$root"/test/suites/mqtt/testdata/package*.json "$1" && (cd "$1" && npm ci --ignore-scripts --no-audit --no-fund); }
cached "$modules" fetch
red=node-red-$(cksum <"$root/test/suites/mqtt/testdata/node-red/package-lock.json" | cut -d" " -f1)
fetch_red() { cp "$root"/test/suites/mqtt/testdata/node-red/package*.json "$1" && (cd "$1" && npm ci --ignore-scripts --no-audit --no-fund); }
cached "$red" fetch_red`

// Where the client libraries are installed.
var python, classpath, nodeModules, nodeRED string

func TestMain(m *testing.M) {
	paths := strings.Split(harness.NeedDownload("TEST_MQTT_CLIENTS", prepare, "$venv/bin/python\n$cache/$jars/libs/*\n$cache/$modules/node_modules\n$cache/$red/node_modules/node-red/red.js"), "\n")
	python, classpath, nodeModules, nodeRED = paths[0], paths[1], paths[2], paths[3]
	harness.NeedRelease(release)
	harness.MainIsolated(m, harness.Tool{Command: "mosquitto", Package: "mosquitto"}, harness.Tool{Command: "mosquitto_pub", Package: "mosquitto-clients"})
}

// cluster is a cluster whose nodes all accept MQTT clients.
type cluster struct {
	*harness.Cluster
	t         *testing.T
	addresses []string // of each node's MQTT listener
}

func startCluster(t *testing.T, cfg harness.Config) *cluster {
	c := &cluster{Cluster: harness.NewCluster(t, cfg), t: t}
	for i, n := range c.Nodes {
		c.addresses = append(c.addresses, harness.Address(t))
		n.Configure(fmt.Sprintf("mqtt-listen = %q", c.addresses[i]))
	}
	c.Start()
	c.awaitInSync()
	c.hub()
	return c
}

// hub waits until a running node runs the hub, and returns it.
func (c *cluster) hub() *harness.Node {
	c.t.Helper()
	var status struct{ Hub int }
	harness.Eventually(c.t, "the hub", func() error {
		if err := c.Any().API("GET", "/mqtt", nil, &status); err != nil {
			return err
		}
		return harness.Expect(status.Hub > 0 && c.Nodes[status.Hub-1].Running(), "the hub is node %d", status.Hub)
	})
	return c.Nodes[status.Hub-1]
}

// awaitInSync waits until the cluster can lose any node. A log that was created before all nodes had
// registered gets its last replica later, which makes all clients reconnect.
func (c *cluster) awaitInSync() {
	c.t.Helper()
	for _, n := range c.Nodes {
		harness.Until(c.t, "a replica on each node", func() bool {
			found, _ := filepath.Glob(filepath.Join(n.Data(), "*", "__cairn_mqtt*"))
			return len(found) > 0
		})
	}
	for _, n := range c.Nodes {
		harness.Eventually(c.t, "the replicas", func() error {
			page, err := n.Get("/metrics")
			return harness.Expect(strings.Contains(string(page), "\ncairn_under_replicated_partitions 0\n"), "node %d has replicas out of sync (%v)", n.ID, err)
		})
	}
}

// awaitOutput waits until a command prints a text, whatever its exit status.
func awaitOutput(t *testing.T, n *harness.Node, text string, args ...string) {
	t.Helper()
	harness.Eventually(t, text, func() error {
		out, err := n.TryCLI("", args...)
		return harness.Expect(strings.Contains(fmt.Sprint(out, err), text), "%s prints %s (%v)", args, out, err)
	})
}
