//go:build corruption

package corruption

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

// A consumer that follows a topic is served from a mapping. The node survives the truncation of that
// file, repairs it, and unmaps it when the topic is deleted.
func TestMappedSegmentIsTruncatedAndDeleted(t *testing.T) {
	const records = 100
	c := startCluster(t)
	c.createTopic("followed", 1)
	client := c.client(kgo.DefaultProduceTopic("followed"), kgo.ConsumeTopics("followed"), kgo.ProducerLinger(0))
	for i := range records {
		harness.Must(t, client.ProduceSync(harness.Context(t), kgo.StringRecord(fmt.Sprint(i))).FirstErr())
		harness.Must(t, client.PollFetches(harness.Context(t)).Err())
	}
	segment := c.mappedSegment("followed-0")
	if segment == "" {
		t.Fatal("no node has mapped the segment")
	}
	harness.Must(t, os.Truncate(segment, 0))
	harness.Eventually(t, "a mapping of the intact records", func() error {
		all, err := harness.Records(harness.Context(t), client, "followed")
		for i, r := range all {
			if string(r.Value) != fmt.Sprint(i) {
				t.Fatalf("record %d is %q", i, r.Value)
			}
		}
		return harness.Expect(err == nil && len(all) == records && c.mappedSegment("followed-0") != "", "read %d records: %v", len(all), err)
	})
	harness.Until(t, "the repair", func() bool { info, err := os.Stat(segment); return err == nil && info.Size() > 0 })
	client.Close()
	c.CLI("topic", "delete", "followed")
	harness.Until(t, "the end of all mappings", func() bool { return c.mappedSegment("followed-0") == "" })
}

// mappedSegment returns the first segment of a partition on a node that maps one of its files, or "".
func (c *cluster) mappedSegment(partition string) string {
	for _, n := range c.Nodes {
		maps, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", n.PID()))
		if harness.Must(c.t, err); bytes.Contains(maps, []byte(partition)) {
			return filepath.Join(n.Data(), "topics", partition, "00000000000000000000.log")
		}
	}
	return ""
}
