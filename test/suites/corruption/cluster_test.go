//go:build corruption

package corruption

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

type cluster struct {
	*harness.Cluster
	t testing.TB
}

func startCluster(t testing.TB) *cluster {
	c := &cluster{harness.StartCluster(t, harness.Config{Nodes: 3, Remote: true}), t}
	c.AwaitBrokers()
	t.Cleanup(func() {
		if t.Failed() {
			findings, _ := c.Nodes[0].Get("/api/v1/doctor")
			t.Logf("doctor: %s", findings)
		}
	})
	return c
}

func (c *cluster) client(opts ...kgo.Opt) *kgo.Client {
	return c.Kafka(append(opts, kgo.ProducerBatchCompression(kgo.NoCompression()))...)
}

func (c *cluster) createTopic(name string, partitions int32, settings ...string) {
	configs := map[string]*string{}
	for i := 0; i < len(settings); i += 2 {
		configs[settings[i]] = &settings[i+1]
	}
	_, err := kadm.NewClient(c.client()).CreateTopic(harness.Context(c.t), partitions, 3, configs, name)
	harness.Must(c.t, err)
}
