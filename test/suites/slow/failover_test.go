//go:build slow

package slow

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/test/harness"
)

const (
	failoverRounds   = 15
	failoverRatioMax = 1.1
)

// BenchmarkFailover kills or freezes the raft leader of three healthy nodes, and compares the median
// times until ZooKeeper and Kafka acknowledge writes again. The builds take turns, and each round
// has a new cluster, so that no round inherits extended timeouts.
func BenchmarkFailover(b *testing.B) {
	binaries := []string{harness.Binary(b), harness.ReleasedBinary(b, unleased)}
	for name, signal := range map[string]syscall.Signal{"kill": syscall.SIGKILL, "freeze": syscall.SIGSTOP} {
		b.Run(name, func(b *testing.B) {
			var znodes, records [2][]time.Duration
			for range failoverRounds * b.N {
				for i, binary := range binaries {
					znode, record := timeFailover(b, binary, signal)
					znodes[i], records[i] = append(znodes[i], znode), append(records[i], record)
				}
			}
			compareFailover(b, "zookeeper", znodes)
			compareFailover(b, "kafka", records)
		})
	}
}

func compareFailover(b *testing.B, protocol string, times [2][]time.Duration) {
	current, released := median(times[0]), median(times[1])
	ratio := float64(current) / float64(released)
	b.ReportMetric(ratio, protocol+"-ratio")
	b.Logf("%s: %v, and %v with %s", protocol, current, released, unleased)
	if ratio > failoverRatioMax {
		b.Errorf("%s: the ratio is %.2f, want at most %.2f", protocol, ratio, failoverRatioMax)
	}
}

func timeFailover(b *testing.B, binary string, signal syscall.Signal) (znode, record time.Duration) {
	c := harness.StartCluster(b, harness.Config{Nodes: 3, Binary: binary})
	defer discard(b, c)
	topic, ctx := newBeacon(b, c, "failover", 3), harness.Context(b)
	topic.client.Close()
	var status struct{ Leader int }
	harness.Eventually(b, "a leader", func() error {
		body, err := c.Any().Get("/cluster")
		if err = errors.Join(err, json.Unmarshal(body, &status)); err == nil && status.Leader == 0 {
			return errors.New("there is none")
		}
		return err
	})
	leader, survivor := c.Nodes[status.Leader-1], c.Nodes[status.Leader%3]

	// The Kafka client never connects to the victim, so its own timeouts are not measured.
	topic.client = c.Kafka(kgo.SeedBrokers(survivor.Kafka), kgo.DefaultProduceTopic("failover"),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(10*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 5 * time.Millisecond }),
		kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			if address == leader.Kafka {
				return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		}))
	defer topic.client.Close()
	session, _, err := zk.Connect([]string{survivor.ZooKeeper}, 30*time.Second, zk.WithLogInfo(false))
	harness.Must(b, err)
	defer session.Close()
	_, err = session.Create("/failover", nil, 0, zk.WorldACL(zk.PermAll))
	harness.Must(b, err)

	harness.Must(b, syscall.Kill(leader.PID(), signal))
	began := time.Now()
	harness.Eventually(b, "a write to a znode", func() error {
		_, err := session.Set("/failover", nil, -1)
		return err
	})
	znode = time.Since(began)
	for leadsPartition(b, topic.client.SeedBrokers()[0], leader) {
		harness.Must(b, ctx.Err())
		time.Sleep(2 * time.Millisecond) // Eventually's backoff is too coarse for a measurement
	}
	harness.Must(b, topic.write(ctx))
	return znode, time.Since(began)
}

// leadsPartition reports whether a broker knows of a partition that has no leader other than n.
func leadsPartition(b *testing.B, broker *kgo.Broker, n *harness.Node) bool {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: new("failover")}}
	metadata, err := request.RequestWith(b.Context(), broker)
	harness.Must(b, err)
	return slices.ContainsFunc(metadata.Topics[0].Partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
		return p.Leader < 0 || int(p.Leader) == n.ID
	})
}

// discard ends a round's cluster before the benchmark does.
func discard(b *testing.B, c *harness.Cluster) {
	for _, n := range c.Nodes {
		n.Kill()
		harness.Must(b, os.RemoveAll(n.Data()))
	}
}

func median(all []time.Duration) time.Duration { return slices.Sorted(slices.Values(all))[len(all)/2] }
