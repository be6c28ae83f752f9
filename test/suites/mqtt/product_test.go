//go:build mqtt

package mqtt

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"cairn/test/harness"
)

// release is the latest one without the MQTT server.
const release = "3a362fa"

func TestUpgradeFromAReleaseWithoutMQTT(t *testing.T) {
	c, address := harness.NewCluster(t, harness.Config{}), harness.Address(t)
	n := c.Nodes[0]
	produce := func(value string) {
		_, err := n.TryCLI(value, "produce", "__mqtt")
		harness.Must(t, err)
	}
	n.Use(harness.ReleasedBinary(t, release))
	c.Start()
	n.CLI("topic", "create", "__mqtt", "--partitions", "1")
	produce("old")

	c.Stop(n)
	n.Use(harness.Binary(t))
	n.Configure(fmt.Sprintf("mqtt-listen = %q", address))
	c.Start(n)
	produce("new")
	awaitOutput(t, n, "old\nnew", "consume", "__mqtt", "--to-end")
	harness.Must(t, connect(t, address, login{}).publish("first"))
	awaitOutput(t, n, `"first"`, "consume", "mqtt", "--to-end", "--json")
	n.CLI("transaction", "hanging")
}

func TestTheDefaultTopicLeavesANodeUnusedUntilItHasRecords(t *testing.T) {
	first, used, unused := startCluster(t, harness.Config{}), startCluster(t, harness.Config{}), startCluster(t, harness.Config{})
	for _, c := range []*cluster{first, used, unused} {
		harness.Eventually(t, "the topic mqtt", func() error {
			_, err := c.Any().TryCLI("", "consume", "mqtt", "--to-end")
			return err
		})
	}
	first.CLI("apply", "--initial", first.File("site.toml", "[topic.readings]\n"))
	harness.Must(t, connect(t, used.addresses[0], login{}).publish("first"))
	awaitOutput(t, used.Any(), `"first"`, "consume", "mqtt", "--to-end", "--json")

	member := harness.Address(t)
	invitation := strings.Fields(first.CLI("cluster", "invite", "--address", member))
	_, port, _ := net.SplitHostPort(harness.Address(t))
	join := []string{"join", member, "--port", port, "--secret-file", first.File("secret", invitation[len(invitation)-1])}
	awaitOutput(t, used.Any(), "has topics or znodes", join...)
	unused.CLI(join...)
	awaitOutput(t, unused.Any(), "readings", "topic", "list")
}

func TestAnOpenNodeIsReported(t *testing.T) {
	c := harness.NewCluster(t, harness.Config{Nodes: 3})
	for i, mode := range []string{"required", "required", "optional"} {
		c.Nodes[i].Configure(fmt.Sprintf("mqtt-listen = %q\nmqtt-login = %q", harness.Address(t), mode))
	}
	c.Start()
	awaitOutput(t, c.Nodes[0], "node 3 does not require authentication on the MQTT listeners", "doctor", "--json")
}
