//go:build slow

package slow

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

const (
	coldRecords, coldRecordBytes = 100_000, 50_000
	coldRounds                   = 4
)

// BenchmarkColdRead reads 5 GB from three nodes whose cgroups can cache a sixth of it. It compares
// the p99 of Kafka and ZooKeeper writes during that time with the baseline's. The builds take turns
// on the same data.
func BenchmarkColdRead(b *testing.B) {
	binaries := []string{harness.Binary(b), harness.ReleasedBinary(b, baseline)}
	c := harness.StartCluster(b, harness.Config{Nodes: 3, Binary: binaries[1], CLIBinary: binaries[0], MemoryBytes: 256 << 20})
	live := newBeacon(b, c, "live", 3)
	c.CLI("topic", "create", "cold", "-p", "6", "-r", "1")
	producer := c.Kafka(kgo.DefaultProduceTopic("cold"), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(200))
	stored, value := kgo.AbortingFirstErrPromise(producer), make([]byte, coldRecordBytes)
	for range coldRecords {
		producer.Produce(b.Context(), kgo.SliceRecord(value), stored.Promise())
	}
	harness.Must(b, stored.Err())
	var records, znodes [2][]time.Duration
	for turn := range 2 * coldRounds * b.N {
		i := (turn + turn/2) % 2 // the order reverses in each round
		c.Stop()
		for _, n := range c.Nodes {
			n.Use(binaries[i])
		}
		c.Start()
		c.AwaitBrokers()
		session, _, err := zk.Connect([]string{c.Any().ZooKeeper}, 30*time.Second, zk.WithLogInfo(false))
		harness.Must(b, err)
		znode, err := session.Create("/live", nil, zk.FlagSequence, zk.WorldACL(zk.PermAll))
		harness.Must(b, err, live.write(harness.Context(b)))
		var writers sync.WaitGroup
		done := make(chan struct{})
		writers.Go(func() { timeWrites(b, done, &records[i], func() error { return live.write(b.Context()) }) })
		writers.Go(func() {
			timeWrites(b, done, &znodes[i], func() error { _, err := session.Set(znode, nil, -1); return err })
		})
		consumer := c.Kafka(kgo.ConsumeTopics("cold"))
		for read := 0; read < coldRecords && err == nil; {
			fetches := consumer.PollFetches(harness.Context(b))
			read, err = read+fetches.NumRecords(), fetches.Err()
		}
		close(done)
		writers.Wait()
		consumer.Close()
		session.Close()
		harness.Must(b, err)
	}
	for protocol, times := range map[string][2][]time.Duration{"kafka": records, "zookeeper": znodes} {
		p99 := func(all []time.Duration) time.Duration { return slices.Sorted(slices.Values(all))[len(all)*99/100] }
		b.ReportMetric(float64(p99(times[0]))/float64(p99(times[1])), protocol+"-p99-ratio")
		b.Logf("%s: p99 of %d writes %v, and %v with %s", protocol, len(times[0]), p99(times[0]), p99(times[1]), baseline)
	}
}

// timeWrites times up to 200 writes a second, until done is closed.
func timeWrites(b *testing.B, done <-chan struct{}, times *[]time.Duration, write func() error) {
	for tick := time.Tick(5 * time.Millisecond); ; {
		select {
		case <-done:
			return
		case <-tick:
		}
		began := time.Now()
		if err := write(); err != nil {
			b.Error(err)
			return
		}
		*times = append(*times, time.Since(began))
	}
}
