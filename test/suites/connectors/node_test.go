//go:build connectors

package connectors

import (
	"context"
	"net"
	"os"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

// node adds the checks of this suite to a node.
type node struct {
	*harness.Node
	t testing.TB
}

// startNode starts a standalone node with the given cairn.toml.
func startNode(t testing.TB, config string) *node {
	t.Helper()
	return &node{harness.StartCluster(t, harness.Config{TOML: config, Remote: true, DefaultClock: true}).Nodes[0], t}
}

// printed runs a command that must succeed, and returns both of its output streams.
func (n *node) printed(args ...string) string {
	n.t.Helper()
	out, err := n.Command(harness.Context(n.t), harness.Binary(n.t), args...).CombinedOutput()
	if err != nil {
		n.t.Fatalf("cairn %s: %v\n%s", args, err, out)
	}
	return string(out)
}

// await consumes a topic from its start until done is satisfied, and returns the records so far.
func (n *node) await(topic string, done func(all []*kgo.Record) bool) (all []*kgo.Record) {
	n.t.Helper()
	client := n.Cluster.Kafka(kgo.ConsumeTopics(topic))
	defer client.Close()
	ctx := harness.Context(n.t)
	for !done(all) {
		fetches := client.PollFetches(ctx)
		if all = append(all, fetches.Records()...); ctx.Err() != nil {
			for _, r := range all[max(len(all)-5, 0):] {
				n.t.Logf("%d:%d %.200q", r.Partition, r.Offset, r.Value)
			}
			n.t.Fatalf("topic %s has %d records after %v, and not the expected ones", topic, len(all), harness.Timeout)
		}
	}
	return all
}

// count returns the number of offsets in a topic, or 0 if it does not exist.
func count(client *kgo.Client, topic string) (total int) {
	ends, _ := kadm.NewClient(client).ListEndOffsets(context.Background(), topic)
	ends.Each(func(o kadm.ListedOffset) { total += int(max(o.Offset, 0)) })
	return total
}

// records returns the records that a topic has now.
func (n *node) records(topic string) []*kgo.Record {
	n.t.Helper()
	client := n.Cluster.Kafka()
	defer client.Close()
	total := count(client, topic)
	return n.await(topic, func(all []*kgo.Record) bool { return len(all) >= total })
}

func header(r *kgo.Record, key string) string {
	for _, h := range r.Headers {
		if h.Key == key {
			return string(h.Value)
		}
	}
	return ""
}

func awaitPort(t testing.TB, address string) {
	t.Helper()
	harness.Eventually(t, "a listener on "+address, func() error {
		c, err := net.Dial("tcp", address)
		if err == nil {
			c.Close()
		}
		return err
	})
}

func write(t testing.TB, path, text string) {
	t.Helper()
	harness.Must(t, os.WriteFile(path, []byte(text), 0o600))
}
