//go:build events

package events

import (
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

const settings = `[kafka]
"log.retention.check.interval.ms" = 500
"transaction.state.log.num.partitions" = 1
`

type cluster struct {
	*harness.Cluster
	t *testing.T
}

func startCluster(t *testing.T, nodes int) *cluster {
	c := &cluster{harness.StartCluster(t, harness.Config{Nodes: nodes, TOML: settings, Remote: true}), t}
	c.AwaitBrokers()
	return c
}

func (c *cluster) client(opts ...kgo.Opt) *kgo.Client {
	return c.Kafka(append([]kgo.Opt{kgo.ProducerBatchCompression(kgo.NoCompression())}, opts...)...)
}

// try runs a command line, whose words are split at spaces.
func (c *cluster) try(line string) (string, error) {
	return c.Any().TryCLI("", strings.Fields(line)...)
}

// run runs a command line, and repeats it while the cluster is not ready.
func (c *cluster) run(line string) (out string) {
	c.t.Helper()
	var err error
	harness.Eventually(c.t, "the cluster is ready", func() error {
		out, err = c.try(line)
		exit, _ := errors.AsType[*exec.ExitError](err)
		return harness.Expect(exit == nil || exit.ExitCode() != 3, "%w", err)
	})
	harness.Must(c.t, err)
	return out
}

// fails runs a command line that must fail with a message.
func (c *cluster) fails(line, message string) {
	c.t.Helper()
	if out, err := c.try(line); err == nil || !strings.Contains(err.Error(), message) {
		c.t.Fatalf("cairn %s: want a failure with %q, got %v\n%s", line, message, err, out)
	}
}

// leader waits until all replicas of a topic are in sync, and returns the leader of a partition.
func (c *cluster) leader(topic string, partition int32) (n *harness.Node) {
	c.t.Helper()
	admin := kadm.NewClient(c.client())
	harness.Eventually(c.t, "all replicas are in sync", func() error {
		topics, err := admin.ListTopics(harness.Context(c.t), topic)
		if err != nil || len(topics[topic].Partitions) == 0 {
			return errors.Join(err, errors.New("no partitions"))
		}
		for _, p := range topics[topic].Partitions {
			if p.Leader < 1 || len(p.ISR) < len(p.Replicas) {
				return fmt.Errorf("%+v", p)
			}
		}
		n = c.Nodes[topics[topic].Partitions[partition].Leader-1]
		return nil
	})
	return n
}
