//go:build corruption

package corruption

import (
	"crypto/rand"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

// BenchmarkProducerDuringScrub sends 1,000 records of 100 bytes a second with acks=all, in phases
// that alternate: while `cairn scrub` reads 64 MiB on each node, and for as long without it. A
// requested scrub reads twice as fast as a scheduled one.
func BenchmarkProducerDuringScrub(b *testing.B) {
	const phases, storedBytes = 8, 64 << 20
	c := startCluster(b)
	c.createTopic("stored", 4, "segment.bytes", "33554432")
	c.createTopic("live", 4)
	client, value := c.client(kgo.ProducerLinger(0)), make([]byte, 64<<10)
	_, _ = rand.Read(value)
	for range storedBytes / (16 * len(value)) {
		records := make([]*kgo.Record, 16)
		for i := range records {
			records[i] = &kgo.Record{Topic: "stored", Value: value}
		}
		harness.Must(c.t, client.ProduceSync(harness.Context(c.t), records...).FirstErr())
	}
	var with, without []time.Duration
	for b.Loop() {
		for range phases {
			began, over := time.Now(), make(chan time.Time)
			go func() {
				defer close(over)
				if out, err := c.Any().TryCLI("", "scrub"); err != nil || !strings.Contains(out, "no corruption found") {
					b.Errorf("cairn scrub: %v\n%s", err, out)
				}
			}()
			with = append(with, c.latencies(client, over)...)
			without = append(without, c.latencies(client, time.After(time.Since(began)))...)
		}
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(p99(with), "ms-p99-scrub")
	b.ReportMetric(p99(without), "ms-p99-idle")
	b.ReportMetric(p99(with)/p99(without), "ratio")
}

// latencies sends a record each millisecond until over, without waiting for the one before.
func (c *cluster) latencies(client *kgo.Client, over <-chan time.Time) (all []time.Duration) {
	var mu sync.Mutex
	ctx, tick := harness.Context(c.t), time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case sent := <-tick.C:
			client.Produce(ctx, &kgo.Record{Topic: "live", Value: make([]byte, 100)}, func(_ *kgo.Record, err error) {
				if err != nil {
					c.t.Error(err)
				}
				mu.Lock()
				defer mu.Unlock()
				all = append(all, time.Since(sent))
			})
		case <-over:
			harness.Must(c.t, client.Flush(ctx))
			mu.Lock()
			defer mu.Unlock()
			return all
		}
	}
}

func p99(all []time.Duration) float64 {
	slices.Sort(all)
	return float64(all[len(all)*99/100]) / float64(time.Millisecond)
}
