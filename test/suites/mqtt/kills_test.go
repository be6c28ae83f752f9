//go:build mqtt

package mqtt

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"cairn/test/budget"
	"cairn/test/harness"
)

var (
	kills = flag.Int("mqtt.kills", 100, "rounds of TestKills")
	seed  = flag.Uint64("mqtt.seed", 1, "chooses the nodes that TestKills kills")
)

// Most rounds kill the hub, and every tenth kills all nodes. Every other round also discards what the
// killed nodes have not flushed.
func TestKills(t *testing.T) {
	c := startCluster(t, harness.Config{Nodes: 3, DiskBytes: 1 << 30})
	absent := newSubscriber(t, c.addresses[0], "absent", 2)
	present := []*subscriber{newSubscriber(t, c.addresses[1], "at-least-once", 1), newSubscriber(t, c.addresses[2], "exactly-once", 2)}
	for _, s := range present {
		keepConnected(t, c.addresses, s.id, s.serve)
	}
	var publishers []*publisher
	for i, qos := range []byte{1, 2, 2} {
		publishers = append(publishers, startPublisher(t, c.addresses, fmt.Sprint(i), qos))
	}
	var failovers []time.Duration
	random := rand.New(rand.NewPCG(*seed, 0))
	for round := range *kills {
		c.awaitInSync()
		hub := c.hub()
		victims := []*harness.Node{hub}
		if round%10 == 9 {
			victims = c.Nodes
		} else if random.IntN(4) == 0 {
			victims[0] = c.Nodes[random.IntN(len(c.Nodes))]
		}
		awaitProgress(t, publishers...)
		start := time.Now()
		if c.Kill(victims...); len(victims) == 1 {
			if awaitProgress(t, publishers...); victims[0] == hub {
				failovers = append(failovers, time.Since(start))
			}
		}
		if round%2 == 1 {
			for _, n := range victims {
				n.Disk.CutPower()
			}
		}
		c.Start(victims...)
		for _, s := range present {
			s.awaitAll(t, publishers...)
		}
	}

	for _, p := range publishers {
		p.paused.Store(true)
		harness.Until(t, "the last acknowledgement", p.idle.Load)
		t.Logf("%s: %d messages acknowledged, %d resent", p.topic, p.completed.Load(), p.resent.Load())
	}
	keepConnected(t, c.addresses, absent.id, absent.serve)
	c.awaitRecorded(publishers)
	for _, s := range append(present, absent) {
		s.awaitAll(t, publishers...)
	}
	if slices.Sort(failovers); len(failovers) > 0 {
		t.Logf("%d failovers of the hub: median %v", len(failovers), failovers[len(failovers)/2])
		harness.Must(t, budget.CheckTime("the longest failover", slices.Max(failovers), budget.MQTTFailover))
	}
}

// awaitRecorded checks the Kafka topic as if it were a subscriber at QoS 2.
func (c *cluster) awaitRecorded(publishers []*publisher) {
	client := c.Kafka()
	harness.Eventually(c.t, "the topic mqtt", func() error {
		records, err := harness.Records(harness.Context(c.t), client, "mqtt")
		recorded := ledger{qos: 2, next: map[string]int64{}}
		for _, r := range records {
			recorded.add(string(r.Key), r.Value)
		}
		for _, p := range publishers {
			err = errors.Join(err, recorded.has(c.t, p.topic, p.completed.Load()))
		}
		return err
	})
}

// Each round kills the hub while the sink has a backlog, and the last kills the sink's node too.
func TestTheSinkContinuesThroughFailovers(t *testing.T) {
	const rounds, records, topic = 4, 1000, "load/1/sink"
	c := startCluster(t, harness.Config{Nodes: 3})
	s := newSubscriber(t, c.addresses[0], "reader", 1)
	keepConnected(t, c.addresses, s.id, s.serve)
	c.CLI("topic", "create", "commands", "--partitions", "1")
	c.CLI("connect", "create", "out", "--type", "mqtt-sink", "topics=commands", "mqtt.topic="+topic, "max.in.flight=10")
	await := func(count int64) {
		harness.Promptly(t, time.Millisecond, "the sink", func() error { return s.has(t, topic, count) })
	}
	for round := range int64(rounds) {
		c.awaitInSync()
		victims := []*harness.Node{c.hub()}
		if round == rounds-1 {
			victims = c.Nodes
		}
		var lines []byte
		for i := range int64(records) {
			lines = fmt.Appendln(lines, round*records+i)
		}
		_, err := c.Any().TryCLI(string(lines), "produce", "commands")
		harness.Must(t, err)
		await(round*records + 1)
		if c.Kill(victims...); len(victims) == 1 {
			await((round + 1) * records)
		}
		c.Start(victims...)
	}
	await(rounds * records)
}
