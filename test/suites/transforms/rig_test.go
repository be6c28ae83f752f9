//go:build transforms

package transforms

import (
	"encoding/json"
	"testing"
	"time"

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

// startNode starts a standalone node.
func startNode(t testing.TB, flags ...string) *node {
	t.Helper()
	return startNodes(t, harness.Config{Flags: flags})[0]
}

func startNodes(t testing.TB, cfg harness.Config) (nodes []*node) {
	t.Helper()
	cfg.Remote, cfg.DefaultClock, cfg.CLIBinary = true, true, harness.Binary(t)
	for _, n := range harness.StartCluster(t, cfg).Nodes {
		nodes = append(nodes, &node{n, t})
	}
	return nodes
}

// client returns a Kafka client that notices new topics quickly.
func (n *node) client(options ...kgo.Opt) *kgo.Client {
	n.t.Helper()
	return n.Cluster.Kafka(append(options, kgo.SeedBrokers(n.Kafka), kgo.MetadataMinAge(50*time.Millisecond))...)
}

func (n *node) createTopic(name string, partitions int32) {
	n.t.Helper()
	_, err := kadm.NewClient(n.client()).CreateTopic(harness.Context(n.t), partitions, -1, nil, name)
	harness.Must(n.t, err)
}

// produce writes records, and chooses their partitions by key.
func (n *node) produce(records ...*kgo.Record) {
	n.t.Helper()
	client := n.client()
	defer client.Close()
	harness.Must(n.t, client.ProduceSync(harness.Context(n.t), records...).FirstErr())
}

// readAll returns the committed records of a topic, up to the end of the transactions that are open now.
func (n *node) readAll(topic string) (records []*kgo.Record) {
	n.t.Helper()
	ctx := harness.Context(n.t)
	client := n.client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.FetchMaxWait(100*time.Millisecond))
	defer client.Close()
	ends := map[int32]int64{}
	harness.Until(n.t, "the end of topic "+topic+" is known", func() bool {
		listed, err := kadm.NewClient(client).ListEndOffsets(ctx, topic)
		if err != nil || listed.Error() != nil {
			return false
		}
		listed.Each(func(o kadm.ListedOffset) {
			if o.Offset > 0 {
				ends[o.Partition] = o.Offset
			}
		})
		return true
	})
	for len(ends) > 0 {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			if !r.Attrs.IsControl() {
				records = append(records, r)
			}
			if r.Offset+1 >= ends[r.Partition] {
				delete(ends, r.Partition)
			}
		})
		harness.Must(n.t, ctx.Err())
	}
	return records
}

// status is the output of `cairn transform status --json`.
type status struct {
	State, Error string
	Node         int
	Findings     []struct{ Code, Text string }
	// Progress is nil if the node cannot read it.
	Progress *struct {
		Lag, Read, Written, Filtered, Errors, Late, Evicted, Anomalies, Lost int64

		CommittedMs int64 `json:"committed_ms"`
	}
}

func (n *node) tryStatus(name string) (s status, err error) {
	stdout, err := n.TryCLI("", "transform", "status", name, "--json")
	if err != nil {
		return s, err
	}
	return s, json.Unmarshal([]byte(stdout), &s)
}

func (n *node) status(name string) status {
	n.t.Helper()
	s, err := n.tryStatus(name)
	harness.Must(n.t, err)
	return s
}

// await waits until a transform has committed, and its status satisfies a condition.
func (n *node) await(name string, done func(status) bool) (s status) {
	n.t.Helper()
	harness.Eventually(n.t, "transform "+name, func() (err error) {
		if s, err = n.tryStatus(name); err != nil {
			return err
		}
		return harness.Expect(s.Progress != nil && s.Progress.CommittedMs != 0 && done(s), "%+v, progress %+v", s, s.Progress)
	})
	return s
}

// drain waits until a transform has committed all of its input.
func (n *node) drain(name string) status {
	n.t.Helper()
	return n.await(name, func(s status) bool { return s.Progress.Lag == 0 })
}
