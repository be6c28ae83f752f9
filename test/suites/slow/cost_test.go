//go:build slow

package slow

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

const (
	costRounds           = 9
	restartDelayMax      = 5 * time.Second
	replicatedRatioMax   = 1.1
	replicatedRecords    = 200_000
	replicatedValueBytes = 1000
)

// inTurns returns the median of a measurement with this build and with a release. Each
// measurement has a new cluster of three nodes, and the builds alternate in going first.
func inTurns(b *testing.B, release string, measure func(*harness.Cluster) time.Duration) (current, released time.Duration) {
	binaries := []string{harness.Binary(b), harness.ReleasedBinary(b, release)}
	var times [2][]time.Duration
	for round := range costRounds * b.N {
		for _, i := range []int{round % 2, 1 - round%2} {
			c := harness.StartCluster(b, harness.Config{Nodes: 3, Binary: binaries[i]})
			c.AwaitBrokers()
			times[i] = append(times[i], measure(c))
			discard(b, c)
		}
	}
	current, released = median(times[0]), median(times[1])
	b.Logf("%v, and %v with %s", current, released, release)
	return current, released
}

// BenchmarkSiteRestart kills or stops all nodes. It measures from their start until each of 60
// partitions has acknowledged a record.
func BenchmarkSiteRestart(b *testing.B) {
	for name, end := range map[string]func(*harness.Cluster, ...*harness.Node){"kill": (*harness.Cluster).Kill, "stop": (*harness.Cluster).Stop} {
		b.Run(name, func(b *testing.B) {
			current, released := inTurns(b, uncompared, func(c *harness.Cluster) time.Duration {
				topic := newBeacon(b, c, "restart", 60)
				topic.client.Close()
				end(c)
				began := time.Now()
				c.Start()
				topic.client = c.Kafka(kgo.DefaultProduceTopic("restart"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
				defer topic.client.Close()
				harness.Must(b, topic.write(harness.Context(b)))
				return time.Since(began)
			})
			b.ReportMetric((current - released).Seconds(), "s-longer")
			if current-released > restartDelayMax {
				b.Errorf("the restart takes %v longer, want at most %v", current-released, restartDelayMax)
			}
		})
	}
}

// BenchmarkReplicatedWrites compares the time for uncompressed records with acks=all and three replicas.
func BenchmarkReplicatedWrites(b *testing.B) {
	current, released := inTurns(b, unleased, func(c *harness.Cluster) time.Duration {
		newBeacon(b, c, "load", 6).client.Close()
		client := c.Kafka(kgo.DefaultProduceTopic("load"), kgo.ProducerBatchCompression(kgo.NoCompression()))
		defer client.Close()
		ctx, value, began := harness.Context(b), make([]byte, replicatedValueBytes), time.Now()
		promise := kgo.AbortingFirstErrPromise(client)
		for range replicatedRecords {
			client.Produce(ctx, &kgo.Record{Value: value}, promise.Promise())
		}
		harness.Must(b, promise.Err())
		return time.Since(began)
	})
	ratio := float64(current) / float64(released)
	b.ReportMetric(ratio, "time-ratio")
	if ratio > replicatedRatioMax {
		b.Errorf("the ratio is %.2f, want at most %.2f", ratio, replicatedRatioMax)
	}
}
