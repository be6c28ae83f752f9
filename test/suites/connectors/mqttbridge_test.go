//go:build connectors

package connectors

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"testing"

	"cairn/test/harness"
)

// startBridged returns a node with a bridge, and a way to use its MQTT server with Mosquitto's
// tools.
func startBridged(t *testing.T, remote *mosquitto, settings ...string) (*node, *mosquitto) {
	local := &mosquitto{t: t, address: harness.Address(t)}
	_, local.port, _ = net.SplitHostPort(local.address)
	n := startNode(t, fmt.Sprintf("mqtt-listen = [%q]\n", local.address))
	n.awaitConnectorStatus("mqtt", "RUNNING")
	n.CLI(append([]string{"connect", "create", "cloud", "--type", "mqtt-bridge", remote.url(), `mqtt.topics=# both 1 lamps/ site/lamps/`}, settings...)...)
	n.awaitConnectorStatus("cloud", `"connected to`)
	return n, local
}

// recorded returns a function that reads all messages that the node's server has had.
func (n *node) recorded() func() []string {
	return func() []string { return strings.Fields(n.CLI("consume", "mqtt", "--from", "start", "--to-end")) }
}

func numberLines(from, to int) (lines []string) {
	for i := from; i < to; i++ {
		lines = append(lines, fmt.Sprint(i))
	}
	return lines
}

// The burst exceeds Mosquitto's default queue, which the echoes must not fill.
func TestMQTTBridgeHasNoEcho(t *testing.T) {
	for _, settings := range []string{"mqtt.version=5", "mqtt.version=3.1.1", "mqtt.version=3.1.1 mqtt.try.private=false mqtt.match.echoes=true"} {
		t.Run(settings, func(t *testing.T) {
			remote := startMosquitto(t, "max_queued_messages 1000")
			n, local := startBridged(t, remote, strings.Fields(settings)...)
			n.CLI("connect", "pause", "cloud")
			n.awaitConnectorStatus("cloud", "PAUSED")
			want := numberLines(0, 3000)
			local.publish(strings.Join(want, "\n")+"\n", "-t", "lamps/hall", "-l")
			n.CLI("connect", "resume", "cloud")
			remote.awaitTrace("'site/lamps/hall'", len(want))
			n.awaitConnectorStatus("cloud", `"sent_messages":3000`)
			remote.publish("", "-t", "site/lamps/hall", "-m", "0")
			remote.publish("", "-t", "site/lamps/hall", "-m", "end")
			awaitLines(t, n.recorded(), append(want, "0", "end")...)
			if log, _ := os.ReadFile(remote.dir + "/trace"); strings.Contains(string(log), "being dropped") {
				t.Error("the queue of the bridge has overflowed")
			}
		})
	}
}

func TestMQTTBridgeQueuesThroughAnOutageAndACrash(t *testing.T) {
	remote := startMosquitto(t, "")
	n, local := startBridged(t, remote)
	local.publish("", "-t", "lamps/mode", "-m", "auto", "-r")
	remote.awaitTrace("'site/lamps/mode'", 1)
	remote.process.Kill()
	n.awaitConnectorStatus("cloud", "remote-unavailable")
	want := numberLines(0, 500)
	local.publish(strings.Join(want, "\n")+"\n", "-t", "lamps/hall", "-l")
	n.Cluster.Kill()
	remote.start()
	read := remote.subscribe("site/#", "%p")
	n.Cluster.Start()
	// Mosquitto has lost the retained message with the session.
	awaitLines(t, read, slices.Concat([]string{"auto"}, want)...)
	n.awaitConnectorStatus("cloud", "mqtt-session-lost")
}
