//go:build uplink

package uplink

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/bench/measure"
	"cairn/test/bench/table"
	"cairn/test/harness"
)

// latency takes turns between a quiet node, one that drains the backlog as fast as its CPU allows, and
// one that drains it over a long link.
func (b *bench) latency() {
	const turn = 4 * time.Second
	b.s.createTopic("local", 1)
	var usual, fast, slow []time.Duration
	for range rounds {
		usual = append(usual, b.producePaced(func() { time.Sleep(turn) })...)
		c := b.startCopy("bulk", 4, "")
		fast = append(fast, b.producePaced(func() { b.k.awaitEnd(c.target, b.records) })...)
		c.stop()
		usual = append(usual, b.producePaced(func() { time.Sleep(turn) })...)
		c = b.startCopy("bulk", 4, "")
		b.k.awaitEnd(c.target, 1)
		b.k.link.setRoundTrip(600 * time.Millisecond)
		slow = append(slow, b.producePaced(func() { time.Sleep(2 * turn) })...)
		b.k.link.reset()
		c.stop()
	}
	p99 := func(all []time.Duration) float64 {
		slices.Sort(all)
		return all[len(all)*99/100].Seconds() * 1e3
	}
	for i, draining := range [][]time.Duration{fast, slow} {
		b.add("p99 of local producers while a backlog drains "+[]string{"at full speed", "at 600 ms"}[i], p99(draining)/p99(usual), "×", table.AtMost, 1.5,
			"%.2f ms against %.2f ms, of %d and %d writes", p99(draining), p99(usual), len(draining), len(usual))
	}
}

// producePaced writes a record with acks=all every 2 ms while a function runs, without waiting for
// earlier ones, and returns the latencies.
func (b *bench) producePaced(during func()) (all []time.Duration) {
	ctx, cancel := context.WithCancel(b.Context())
	var running sync.WaitGroup
	running.Go(func() {
		tick := time.NewTicker(2 * time.Millisecond)
		defer tick.Stop()
		for ; ctx.Err() == nil; <-tick.C {
			sent := time.Now()
			b.s.client.Produce(b.Context(), &kgo.Record{Topic: "local", Value: make([]byte, valueBytes)}, func(_ *kgo.Record, err error) {
				if all = append(all, time.Since(sent)); err != nil { // callbacks run one at a time
					b.Error(err)
				}
			})
		}
	})
	during()
	cancel()
	running.Wait()
	harness.Must(b, b.s.client.Flush(harness.Context(b)))
	return all
}

// failover kills the node of the task, and waits for a record that was written after the kill.
func (b *bench) failover() {
	s := startSite(b, 3)
	s.createTopic("t", 1)
	s.createUplink("failover", "t")
	var seconds measure.Figures
	for n := 0; n < 2*rounds; n += 2 {
		s.produce("t", 1, n, n+1)
		b.k.awaitEnd("failover.t", n+1)
		node, killed := s.Nodes[s.awaitRunning().Node-1], time.Now()
		s.Kill(node)
		s.produce("t", 1, n+1, n+2)
		b.k.awaitEnd("failover.t", n+2)
		seconds = append(seconds, time.Since(killed).Seconds())
		s.Start(node)
		harness.Eventually(b, "the ISR", func() error {
			topics, err := s.admin.ListTopics(b.Context(), "t")
			return harness.Expect(len(topics["t"].Partitions[0].ISR) == 3, "a replica is out of sync: %v", err)
		})
	}
	b.k.expectRecords("failover.t", sequence("", 1, 0, 2*rounds))
	b.add("failover, longest", seconds.Max(), "s", table.AtMost, 5, "%v s from the kill until a later record is in Kafka", seconds)
}

// idleNode has an uplink that has delivered everything.
type idleNode struct {
	b       *bench
	s       *site
	started time.Time
	written uint64
}

// startIdle starts such a node. It uses the direct link, so that its packets are not counted.
func (b *bench) startIdle() *idleNode {
	s := startSite(b, 1)
	s.createTopic("t", 4)
	s.do("create", "up", "--type", "uplink", "bootstrap.servers="+lanAddress, "site=idle", "topics=t")
	s.produce("t", 4, 0, 100)
	b.k.awaitEnd("idle.t", 100)
	s.client.Close()
	return &idleNode{b: b, s: s, started: time.Now()}
}

func (n *idleNode) begin() {
	time.Sleep(time.Until(n.started.Add(70 * time.Second))) // the broker checkpoints a minute after a write
	n.started, n.written = time.Now(), n.writtenNow()
}

func (n *idleNode) writtenNow() uint64 {
	written, err := measure.WriteBytes(n.s.Nodes[0].PID())
	harness.Must(n.b, err)
	return written
}

func (n *idleNode) end() {
	n.b.add("written by a node with an idle connector", float64(n.writtenNow()-n.written), "bytes", table.Exactly, 0, "in %v", time.Since(n.started).Round(time.Second))
}
