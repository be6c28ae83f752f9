//go:build corruption

package corruption

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"cairn/platform/vfs"
	"cairn/test/harness"
)

const (
	journalBlockBytes = 4096
	// journaledRecords is how many records of a topic are durable only in the journal.
	journaledRecords = 20
)

// journaled is a topic with one partition, whose last records are durable only in its leader's journal.
type journaled struct {
	topic   string
	leader  *harness.Node
	id      int      // of the leader
	records []string // all that were acknowledged
	synced  int64    // size of the leader's segment without the journaled records
}

func TestDamagedJournals(t *testing.T) {
	c := startCluster(t)
	for _, step := range []struct {
		name string
		run  func(*cluster)
	}{
		{"the scrub repairs a live journal", (*cluster).flipLiveJournal},
		{"a leader that has lost its last records does not lead again", (*cluster).loseLeadersJournal},
		{"a gap is filled from another replica", (*cluster).loseOneCommit},
		{"the only replica serves what it has", (*cluster).loseOnlyJournal},
	} {
		t.Log(step.name) // not subtests, because each step needs the cluster of the one before
		step.run(c)
	}
}

func (c *cluster) flipLiveJournal() {
	j := c.journal("flipped", 3)
	name, block := c.commitOf(j, journaledRecords/2)
	harness.Must(c.t, vfs.FlipBit(vfs.OS(), name, block+100, 3))
	if out, err := c.Any().TryCLI("", "scrub"); err != nil || !strings.Contains(out, "repaired corruption in "+name) {
		c.t.Fatalf("cairn scrub: %v\n%s", err, out)
	}
	if out, err := c.Any().TryCLI("", "scrub"); err != nil || !strings.Contains(out, "no corruption found") {
		c.t.Fatalf("the second scrub: %v\n%s", err, out)
	}
	c.hasRecords(j, j.records, 1, 2, 3)
}

// All nodes lose power. The old leader is the preferred replica, and its log merely ends early.
func (c *cluster) loseLeadersJournal() {
	j := c.journal("shortened", 3)
	name, _ := c.commitOf(j, 0)
	c.Kill()
	c.dropPageCache(j)
	harness.Must(c.t, os.Remove(name))
	c.Start()
	c.hasRecords(j, j.records, 1, 2, 3)
	c.reports("doctor", "has repaired corruption in "+name)
	c.hasMetric(j.leader, "cairn_log_corruptions_total [1-9]")
	c.hasMetric(j.leader, "cairn_corruption_unresolved 0")
}

func (c *cluster) loseOneCommit() {
	j := c.journal("gap", 3)
	name, block := c.commitOf(j, journaledRecords/2)
	c.Kill(j.leader)
	c.dropPageCache(j)
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	harness.Must(c.t, err)
	_, err = f.WriteAt(make([]byte, journalBlockBytes), block)
	harness.Must(c.t, err)
	harness.Must(c.t, f.Close())
	c.Start(j.leader)
	c.hasRecords(j, j.records, 1, 2, 3)
	c.reports("scrub --status", "repaired corruption in partition gap-0")
	c.hasMetric(j.leader, "cairn_corruption_unresolved 0")
	c.hasMetric(j.leader, "cairn_log_lost_offsets_total 0")
}

func (c *cluster) loseOnlyJournal() {
	j := c.journal("alone", 1)
	name, _ := c.commitOf(j, 0)
	c.Kill(j.leader)
	c.dropPageCache(j)
	harness.Must(c.t, os.Remove(name))
	for range 2 { // the report survives a restart
		c.Start(j.leader)
		c.hasRecords(j, j.records[:len(j.records)-journaledRecords], j.id)
		c.reports("doctor", "the latest records of these topics may be lost: alone. Run")
		c.hasMetric(j.leader, "cairn_corruption_unresolved [1-9]")
		c.Stop(j.leader)
	}
	c.Start(j.leader)
	c.reports("scrub --accept-loss alone", "the latest records of topic alone may be lost")
	c.hasMetric(j.leader, "cairn_corruption_unresolved 0")
}

// journal creates a topic, and writes to it until the last records have gone to its leader's journal.
func (c *cluster) journal(topic string, replicas int16) *journaled {
	client := c.client(kgo.ProducerLinger(0))
	defer client.Close()
	admin, j := kadm.NewClient(client), &journaled{topic: topic}
	c.AwaitBrokers()
	_, err := admin.CreateTopic(harness.Context(c.t), 1, replicas, nil, topic)
	harness.Must(c.t, err)
	produce := func() {
		record := &kgo.Record{Topic: topic, Value: fmt.Appendf(nil, "<%s %d>", topic, len(j.records))}
		harness.Must(c.t, client.ProduceSync(harness.Context(c.t), record).FirstErr())
		j.records = append(j.records, string(record.Value))
	}
	produce()
	topics, err := admin.ListTopics(harness.Context(c.t), topic)
	harness.Must(c.t, err)
	j.id = int(topics[topic].Partitions[0].Leader)
	j.leader = c.Nodes[j.id-1]
	harness.Until(c.t, "the leader journals the records", func() bool {
		for range journaledRecords {
			produce()
		}
		_, block := c.findCommit(j, j.records[len(j.records)-1])
		return block > 0
	})
	info, err := os.Stat(j.segment())
	harness.Must(c.t, err)
	j.synced = info.Size()
	for range journaledRecords {
		produce()
	}
	return j
}

func (j *journaled) segment() string {
	return filepath.Join(j.leader.Data(), "topics", j.topic+"-0", strings.Repeat("0", 20)+".log")
}

// dropPageCache does to the segment of a killed leader what a power failure may do.
func (c *cluster) dropPageCache(j *journaled) { harness.Must(c.t, os.Truncate(j.segment(), j.synced)) }

// commitOf returns the journal file and the position of the block that hold a journaled record.
func (c *cluster) commitOf(j *journaled, i int) (name string, block int64) {
	record := j.records[len(j.records)-journaledRecords+i]
	if name, block = c.findCommit(j, record); block == 0 {
		c.t.Fatalf("the journal does not hold %s", record)
	}
	return name, block
}

func (c *cluster) findCommit(j *journaled, record string) (name string, block int64) {
	for i := range 2 {
		name = filepath.Join(j.leader.Data(), "topics", fmt.Sprint("commit-journal.", i))
		content, _ := os.ReadFile(name) // the node creates the files when it first needs them
		if at := bytes.Index(content, []byte(record)); at >= 0 {
			return name, int64(at / journalBlockBytes * journalBlockBytes)
		}
	}
	return "", 0
}

// hasRecords waits until each of the nodes serves exactly these records.
func (c *cluster) hasRecords(j *journaled, want []string, nodes ...int) {
	c.t.Helper()
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), 12) // by the topic's name
	client := c.client(kgo.MaxVersions(versions))
	defer client.Close()
	for _, node := range nodes {
		harness.Until(c.t, fmt.Sprintf("node %d has %d records of %s", node, len(want), j.topic), func() bool {
			var got []string
			return c.read(client, node, j.topic, func(r *kgo.Record) { got = append(got, string(r.Value)) }) && slices.Equal(got, want)
		})
	}
}

// reports waits until a command's output contains a text, regardless of line breaks.
func (c *cluster) reports(command, text string) {
	c.t.Helper()
	harness.Until(c.t, fmt.Sprintf("cairn %s prints %q", command, text), func() bool {
		out, _ := c.Any().TryCLI("", strings.Fields(command)...) // the exit status is not 0 while problems remain
		return strings.Contains(strings.Join(strings.Fields(out), " "), text)
	})
}

func (c *cluster) hasMetric(n *harness.Node, pattern string) {
	c.t.Helper()
	line := regexp.MustCompile("(?m)^" + pattern)
	harness.Until(c.t, "a metric matches "+pattern, func() bool {
		metrics, err := n.Get("/metrics")
		return err == nil && line.Match(metrics)
	})
}
