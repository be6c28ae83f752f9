//go:build connectors

package connectors

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// wantValues waits for the last value in topic "in". Connector c must then have no incident.
func (n *node) wantValues(want ...string) {
	n.t.Helper()
	all := n.await("in", func(all []*kgo.Record) bool { return slices.Contains(recordValues(all), want[len(want)-1]) })
	if got := recordValues(all); !slices.Equal(got, want) {
		n.t.Fatalf("%d values %.300q, want %d", len(got), strings.Join(got, " "), len(want))
	}
	if status := n.CLI("connect", "status", "c", "--json"); strings.Contains(status, `"code":"mqtt-`) || !strings.Contains(status, `"retries":0`) {
		n.t.Errorf("the status shows a fault: %s", status)
	}
}

func TestMQTTOverlappingFiltersStoreOnce(t *testing.T) {
	eachMQTTVersion(t, func(t *testing.T, version string) {
		m, n := startMosquitto(t, "allow_duplicate_messages true"), startNode(t, "")
		m.publish("", "-t", "p/a/temp", "-r", "-m", "retained")
		n.CLI("topic", "create", "in", "--partitions", "1")
		const filters = "mqtt.topics=p/+/temp,p/a/#,p/a/temp"
		n.CLI("connect", "create", "c", "--type", "mqtt-source", m.url(), version, filters, "topic=in")
		n.awaitConnectorStatus("c", `"connected":true`)
		m.publish("same\nsame\n", "-t", "p/a/temp", "-l")
		m.publish("", "-t", "p/b/other", "-r", "-m", "later")
		m.publish("", "-t", "p/b/temp", "-m", "b")
		want := []string{"retained", "same", "same", "b"}
		n.wantValues(want...)

		n.CLI("connect", "update", "c", filters+",p/+/+")
		want = append(want, "later")
		n.wantValues(want...)

		// Clean stops in the middle of a backlog separate a message from its copies.
		n.CLI("connect", "pause", "c")
		m.publish(strings.Join(decimals(0, 10_000), "\n")+"\n", "-t", "p/a/temp", "-l")
		n.CLI("connect", "resume", "c")
		for range 3 {
			n.awaitConnectorStatus("c", `"connected":true`)
			n.CLI("connect", "restart", "c")
		}
		n.wantValues(append(want, decimals(0, 10_000)...)...)
	})
}

func TestMQTTUnwantedMessagesDoNotFillTheBrokersQueue(t *testing.T) {
	m, n := startMosquitto(t, "max_queued_messages 1000\nallow_duplicate_messages false"), startNode(t, "")
	noise := func() { m.publish(strings.Repeat("noise\n", 1500), "-t", "camera/1", "-l") }
	m.publish("", "-t", "p/status", "-r", "-m", "retained")
	n.CLI("topic", "create", "in", "--partitions", "1")
	n.CLI("connect", "create", "c", "--type", "mqtt-source", m.url(), "mqtt.version=3.1.1", "mqtt.topics=p/#,+/status", "topic=in")
	n.awaitConnectorStatus("c", `"connected":true`)
	noise()
	m.awaitTrace("Received UNSUBSCRIBE", 1)
	m.publish("", "-t", "p/status", "-m", "a")
	n.wantValues("retained", "a")
	n.CLI("connect", "pause", "c")
	noise()
	m.publish("", "-t", "p/status", "-m", "b")
	n.CLI("connect", "resume", "c")
	n.wantValues("retained", "a", "b")
}

func TestMQTTAQueueOfUnwantedMessagesIsReported(t *testing.T) {
	m, n := startMosquitto(t, ""), startNode(t, "")
	n.CLI("connect", "create", "c", "--type", "mqtt-source", m.url(), "mqtt.version=3.1.1", "mqtt.topics=p/#,+/status", "topic=in")
	n.awaitConnectorStatus("c", `"connected":true`)
	n.CLI("connect", "pause", "c")
	m.awaitTrace("Received DISCONNECT", 1)
	m.publish(strings.Repeat("noise\n", 600), "-t", "camera/1", "-l")
	n.CLI("connect", "resume", "c")
	n.awaitConnectorStatus("c", "mqtt-queue-crowded")
}

func TestMQTTSourceCountsWhatTheBrokerDrops(t *testing.T) {
	eachMQTTVersion(t, func(t *testing.T, version string) {
		m, n := startMosquitto(t, "max_queued_messages 1000"), startNode(t, "")
		n.CLI("connect", "create", "c", "--type", "mqtt-source", m.url(), version, "mqtt.topics=a", "topic=in")
		n.awaitConnectorStatus("c", `"connected":true`)
		n.Cluster.Kill()
		m.publish(strings.Join(decimals(0, 1700), "\n")+"\n", "-t", "a", "-l")
		n.Cluster.Start()
		n.await("in", func(all []*kgo.Record) bool { return len(all) >= 1000 })
		m.publish("", "-t", "a", "-m", "last")
		all := n.await("in", func(all []*kgo.Record) bool { return slices.Contains(recordValues(all), "last") })
		n.awaitConnectorStatus("c", "mqtt-broker-dropped", strconv.Itoa(1701-len(all))+" records may be missing")
	})
}

func TestMQTTSourceRemembersPacketIDsAcrossRestarts(t *testing.T) {
	m, n := startMosquitto(t, "max_queued_messages 50"), startNode(t, "")
	n.CLI("connect", "create", "c", "--type", "mqtt-source", m.url(), "mqtt.topics=a", "topic=in")
	n.awaitConnectorStatus("c", `"connected":true`)
	stored := 0
	for i, count := range []int{45, 500, 1} {
		n.CLI("connect", "pause", "c")
		m.awaitTrace("Received DISCONNECT from cairn", i+1)
		m.publish(strings.Repeat("m\n", count), "-t", "a", "-l")
		n.CLI("connect", "resume", "c")
		stored += min(count, 50)
		n.await("in", func(all []*kgo.Record) bool { return len(all) >= stored })
	}
	n.awaitConnectorStatus("c", "450 records may be missing")
}

func TestMQTTSourceCountsWhatACrashRepeats(t *testing.T) {
	eachMQTTVersion(t, func(t *testing.T, version string) {
		const messages = 10_000
		m, n := startMosquitto(t, ""), startNode(t, "")
		n.CLI("connect", "create", "c", "--type", "mqtt-source", m.url(), version, "mqtt.topics=a", "topic=in")
		n.awaitConnectorStatus("c", `"connected":true`)
		n.Cluster.Kill()
		m.publish(strings.Join(decimals(0, messages), "\n")+"\n", "-t", "a", "-l")
		n.Cluster.Start()
		n.await("in", func(all []*kgo.Record) bool { return len(all) > 100 })
		n.Cluster.Kill()
		n.Cluster.Start()
		all := n.await("in", func(all []*kgo.Record) bool { return inSequence(t, recordValues(all)) == messages })
		status := n.CLI("connect", "status", "c", "--json")
		counted, _ := strconv.Atoi(regexp.MustCompile(`"repeated":(\d+)`).FindStringSubmatch(status)[1])
		if t.Logf("%d repeated, %d counted", len(all)-messages, counted); counted < len(all)-messages {
			t.Error("too few are counted")
		}
	})
}

func TestMQTTTestLeavesTheUsersSessionAlone(t *testing.T) {
	eachMQTTVersion(t, func(t *testing.T, version string) {
		m, n := startMosquitto(t, "use_username_as_clientid true"), startNode(t, "")
		n.CLI("connect", "create", "c", "--type", "mqtt-source", m.url(), version, "mqtt.topics=a", "topic=in", "username=site")
		test := func() {
			n.CLI("connect", "test", "c")
			n.CLI("connect", "test", "other", "--type", "mqtt-sink", m.url(), version, "topics=in", "username=site")
		}
		n.awaitConnectorStatus("c", `"connected":true`)
		test()
		n.CLI("connect", "pause", "c")
		m.awaitTrace("Received DISCONNECT from site", 1)
		m.publish(strings.Join(decimals(0, 50), "\n")+"\n", "-u", "device", "-t", "a", "-l")
		test()
		n.CLI("connect", "resume", "c")
		n.wantValues(decimals(0, 50)...)
	})
}

func TestMQTTSinkPassesAMessageForWhichTheBrokerDisconnects(t *testing.T) {
	m, n := startMosquitto(t, "max_packet_size 5000"), startNode(t, "")
	read := m.subscribe("out", "%p")
	n.CLI("topic", "create", "out", "--partitions", "1")
	n.produceAll(recordsWith("out", []string{"a", strings.Repeat("x", 6000), "b", "c"})...)
	n.CLI("connect", "create", "c", "--type", "mqtt-sink", m.url(), "mqtt.version=3.1.1", "topics=out")
	awaitLines(t, read, "a", "b", "c")
	n.awaitConnectorStatus("c", `"dead_letters":1`)
}
