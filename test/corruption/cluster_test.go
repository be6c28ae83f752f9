//go:build corruption

package corruption

import (
	"context"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/nodes/box"
)

const patience = 2 * time.Minute

type cluster struct {
	t      testing.TB
	binary string
	nodes  []*box.Box
}

func startCluster(t testing.TB) *cluster {
	dir := t.TempDir()
	c := &cluster{t: t, binary: filepath.Join(dir, "cairn")}
	if out, err := exec.Command("go", "build", "-o", c.binary, "cairn/cmd/cairn").CombinedOutput(); err != nil {
		t.Fatalf("build cairn: %v\n%s", err, out)
	}
	var err error
	c.nodes, err = box.Join(c.binary, dir, 3, "env", "CAIRN_CLOCK=trusted")
	c.must(err)
	for _, n := range c.nodes {
		t.Cleanup(n.Kill)
		c.must(n.Spawn())
	}
	for _, n := range c.nodes {
		c.must(n.Ready(c.context()))
	}
	admin := kadm.NewClient(c.client())
	c.eventually("three brokers are registered", func() bool {
		brokers, err := admin.ListBrokers(c.context())
		return err == nil && len(brokers) == 3
	})
	return c
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) context() context.Context {
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	c.t.Cleanup(cancel)
	return ctx
}

func (c *cluster) eventually(what string, holds func() bool) {
	c.t.Helper()
	poll := time.NewTicker(100 * time.Millisecond)
	defer poll.Stop()
	for deadline := time.Now().Add(patience); !holds(); <-poll.C {
		if time.Now().After(deadline) {
			doctor, _ := c.command("doctor")
			c.t.Fatalf("not within %v: %s\n%s", patience, what, doctor)
		}
	}
}

func (c *cluster) client(opts ...kgo.Opt) *kgo.Client {
	seeds := kgo.SeedBrokers(c.nodes[0].Kafka, c.nodes[1].Kafka, c.nodes[2].Kafka)
	client, err := kgo.NewClient(append(opts, seeds, kgo.MetadataMinAge(50*time.Millisecond), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	c.must(err)
	c.t.Cleanup(client.Close)
	return client
}

func (c *cluster) createTopic(name string, partitions int32, settings ...string) {
	configs := map[string]*string{}
	for i := 0; i < len(settings); i += 2 {
		configs[settings[i]] = &settings[i+1]
	}
	_, err := kadm.NewClient(c.client()).CreateTopic(c.context(), partitions, 3, configs, name)
	c.must(err)
}

// command runs the command line against the first node, and returns its standard output.
func (c *cluster) command(args ...string) ([]byte, error) {
	return exec.CommandContext(c.context(), c.binary, append(args, "--http", c.nodes[0].HTTP)...).Output()
}
