//go:build devices

package devices

import (
	"context"
	"flag"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"cairn/test/bench/mqttload"
	"cairn/test/harness"
)

var cuts = flag.Int("devices.cuts", 20, "the number of power cuts during recording")

// counter publishes increasing numbers through any node, and sends none twice.
type counter struct {
	acknowledged []int
	progress     atomic.Int64
}

func (c *counter) run(ctx context.Context, addresses []string) {
	pace := time.Tick(5 * time.Millisecond)
	for n, turn := 0, 0; ctx.Err() == nil; turn++ {
		<-pace
		client, err := mqttload.Dial(addresses[turn%len(addresses)], mqttload.Options{ID: "counter", Timeout: 10 * time.Second})
		if err != nil {
			continue
		}
		for ; err == nil && ctx.Err() == nil; n++ {
			if err = client.Publish(mqttload.Message{Topic: "count", Payload: fmt.Append(nil, n), QoS: 1}); err == nil {
				c.acknowledged = append(c.acknowledged, n)
				c.progress.Add(1)
			}
			<-pace
		}
		client.Close()
	}
}

func (c *counter) start(t testing.TB, addresses []string) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { c.run(ctx, addresses) })
	return func() { cancel(); running.Wait() }
}

func (c *counter) await(t testing.TB, more int64) {
	t.Helper()
	want := c.progress.Load() + more
	harness.Promptly(t, 10*time.Millisecond, "acknowledgements", func() error { return harness.Expect(c.progress.Load() >= want, "there are too few") })
}

func TestRecordingIsExactlyOnceThroughPowerCuts(t *testing.T) {
	s := startSite(t, harness.Config{Nodes: 3, DiskBytes: 1 << 30})
	s.CLI("connect", "update", "mqtt", "linger.ms=0") // so that most cuts find a batch in flight
	var c counter
	stop := c.start(t, s.addresses)
	for i := range *cuts {
		victims := s.Cluster.Nodes
		if n := i % (len(victims) + 1); n < len(victims) {
			victims = victims[n : n+1]
		}
		s.awaitRecorded(1)
		c.await(t, 50)
		s.Cluster.CutPower(victims...)
		s.Cluster.Start(victims...)
	}
	c.await(t, 1)
	stop()
	var lines []string
	harness.Eventually(t, "the last record", func() error {
		out, err := s.TryCLI("", "consume", "mqtt", "--to-end")
		lines = strings.Fields(out)
		return harness.Expect(strings.Contains(out, fmt.Sprintln(c.acknowledged[len(c.acknowledged)-1])), "got %d records: %v", len(lines), err)
	})
	recorded, last := map[int]bool{}, -1
	for _, line := range lines {
		n, err := strconv.Atoi(line)
		if err != nil || n <= last {
			t.Fatalf("record %q follows %d", line, last)
		}
		recorded[n], last = true, n
	}
	for _, n := range c.acknowledged {
		if !recorded[n] {
			t.Fatalf("message %d was acknowledged, but is not recorded", n)
		}
	}
	if status := s.CLI("connect", "status", "mqtt", "--json"); strings.Contains(status, `"effect"`) {
		t.Errorf("the source reports an incident: %s", status)
	}
	t.Logf("%d messages were acknowledged, and %d recorded", len(c.acknowledged), len(recorded))
}
