//go:build slow

package slow

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

const (
	backlogRecords, backlogRecordBytes = 12_000, 1000
	waitsForMemory, outOfMemory        = "connector-waits-for-memory", "node-out-of-memory"
)

// fillTopicT creates the topic t with records in batches of up to 1 MB.
func fillTopicT(t testing.TB, c *harness.Cluster, partitions string, count int, record func(int) *kgo.Record) {
	t.Helper()
	c.CLI("topic", "create", "t", "--partitions", partitions)
	records := make([]*kgo.Record, count)
	for i := range records {
		records[i] = record(i)
	}
	harness.Must(t, c.Kafka(kgo.DefaultProduceTopic("t")).ProduceSync(harness.Context(t), records...).FirstErr())
}

func backlogRecord(int) *kgo.Record {
	random := make([]byte, backlogRecordBytes/2)
	_, _ = rand.Read(random) // it never fails
	return &kgo.Record{Value: hex.AppendEncode(nil, random)}
}

// awaitUnkilled is harness.Eventually, but fails at the first out-of-memory kill.
func awaitUnkilled(t testing.TB, n *harness.Node, what string, check func() error) {
	t.Helper()
	var peak int64
	harness.Eventually(t, what, func() error {
		if peak = max(peak, n.AnonymousBytes()); n.OOMKills() > 0 {
			t.Fatalf("the kernel has killed a process before %s", what)
		}
		return check()
	})
	t.Logf("at most %d MiB until %s", peak>>20, what)
}

// hasCopies checks that the topics s0.t, s1.t and so on have that many records each.
func hasCopies(t testing.TB, c *harness.Cluster, copies int, records int64) func() error {
	admin := kadm.NewClient(c.Kafka())
	return func() error {
		ends, err := admin.ListEndOffsets(t.Context())
		for i := range copies {
			var sum int64
			for _, end := range ends[fmt.Sprintf("s%d.t", i)] {
				sum += end.Offset
			}
			if sum != records {
				err = errors.Join(err, fmt.Errorf("copy %d has %d records", i, sum))
			}
		}
		return err
	}
}

func commandPrints(n *harness.Node, want string, args ...string) func() error {
	return func() error {
		if out, _ := n.TryCLI("", args...); !strings.Contains(out, want) { // findings make it fail
			time.Sleep(time.Second / 4) // each command is a process
			return fmt.Errorf("%q is missing in:\n%s", want, out)
		}
		return nil
	}
}

func TestBacklogsDrainInLittleMemory(t *testing.T) {
	for _, c := range []struct {
		typ        string
		tasks, mib int
		claimed    string
	}{
		{"uplink", 8, 64, "64MiB"}, {"uplink", 8, 40, "64MiB"}, {"uplink", 16, 64, "2GiB"}, {"downlink", 8, 64, "64MiB"},
	} {
		t.Run(fmt.Sprintf("%d %ss in %d MiB", c.tasks, c.typ, c.mib), func(t *testing.T) {
			site := harness.StartCluster(t, harness.Config{Name: "site", MemoryBytes: int64(c.mib) << 20, Flags: []string{"--memory", c.claimed}})
			center := harness.StartCluster(t, harness.Config{Name: "center"})
			from, to := site, center
			if c.typ == "downlink" {
				from, to = center, site
			}
			fillTopicT(t, from, "3", backlogRecords, backlogRecord)
			center.Stop() // the tasks are admitted while they are idle
			for i := range c.tasks {
				site.CLI("connect", "create", fmt.Sprint("c", i), "--type", c.typ, "bootstrap.servers="+center.Nodes[0].Kafka, "topics=t",
					fmt.Sprintf("site=s%d", i), "topic.template={site}.{topic}")
			}
			center.Start()
			awaitUnkilled(t, site.Nodes[0], "all copies are complete", hasCopies(t, to, c.tasks, backlogRecords))
		})
	}
}

func TestSinksDrainInLittleMemory(t *testing.T) {
	const sinks = 8
	var received atomic.Int64
	open := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // the sink repeats a broken request
		select {
		case <-open:
			received.Add(int64(len(body)))
		case <-t.Context().Done():
		}
	}))
	t.Cleanup(server.Close)
	c := harness.StartCluster(t, harness.Config{MemoryBytes: 48 << 20, Flags: []string{"--memory", "1GiB"}})
	fillTopicT(t, c, "3", backlogRecords, backlogRecord)
	for i := range sinks {
		c.CLI("connect", "create", fmt.Sprint("c", i), "--type", "http-sink", "topics=t", "url="+server.URL)
	}
	close(open)
	awaitUnkilled(t, c.Nodes[0], "all records have arrived", func() error {
		if n := received.Load(); n < sinks*backlogRecords*backlogRecordBytes {
			return fmt.Errorf("%d bytes have arrived", n)
		}
		return nil
	})
}

// startLargeWindow creates the transform w, whose state takes 41 MiB.
func startLargeWindow(t *testing.T, c *harness.Cluster) (hasReadAll func() error) {
	const keys = 95_000
	fillTopicT(t, c, "1", keys, func(i int) *kgo.Record { return kgo.KeyStringRecord(fmt.Sprint("sensor-", i), `{"v":1}`) })
	steps := harness.File(t, "steps.toml", "[[step]]\ntype = 'window'\nsize = '1h'\nfields = ['v']\nmax_keys = 96000\n")
	c.CLI("transform", "create", "w", "--from", "t", "--to", "out", "--steps", steps)
	return commandPrints(c.Nodes[0], fmt.Sprintf("read %d, wrote 0,", keys), "connect", "status", "w")
}

func TestLargeWindowRunsIn80MiB(t *testing.T) {
	c := harness.StartCluster(t, harness.Config{MemoryBytes: 80 << 20})
	hasReadAll := startLargeWindow(t, c)
	awaitUnkilled(t, c.Nodes[0], "all keys are read", hasReadAll)
	c.Restart()
	awaitUnkilled(t, c.Nodes[0], "the state is loaded again", hasReadAll)
}

func TestTransformWaitsUntilItsStateFits(t *testing.T) {
	c := harness.StartCluster(t, harness.Config{MemoryBytes: 56 << 20})
	n, hasReadAll := c.Nodes[0], startLargeWindow(t, c)
	harness.Eventually(t, "the finding", commandPrints(n, waitsForMemory, "doctor", "--json"))
	t.Logf("%d kills", n.OOMKills())
	n.LimitMemory(256 << 20)
	harness.Eventually(t, "all keys are read", hasReadAll)
	if dead, err := harness.Records(harness.Context(t), c.Kafka(), "out.dead-letters"); err != nil || len(dead) > 0 {
		t.Fatalf("%d dead letters, error %v", len(dead), err)
	}
}

func TestRecordThatExhaustsMemoryIsADeadLetter(t *testing.T) {
	c := harness.StartCluster(t, harness.Config{MemoryBytes: 64 << 20})
	fillTopicT(t, c, "1", 3, func(i int) *kgo.Record { return kgo.StringRecord(fmt.Sprint(1 + i%2*1000)) })
	c.CLI("transform", "create", "w", "--from", "t", "--to", "out", "--jq", `[range(.) | "x" * 500000] | length`)
	harness.Eventually(t, "the other records", commandPrints(c.Nodes[0], "read 3, wrote 2,", "connect", "status", "w"))
}

func TestOnlyAnOutOfMemoryKillIsReported(t *testing.T) {
	c := harness.StartCluster(t, harness.Config{MemoryBytes: 64 << 20})
	n := c.Nodes[0]
	c.CLI("topic", "create", "t")
	c.CLI("connect", "create", "c", "--type", "http-sink", "topics=t", "url=http://"+harness.Address(t))
	runs, reported := commandPrints(n, "connectors-healthy", "doctor", "--json"), commandPrints(n, outOfMemory, "doctor", "--json")
	harness.Eventually(t, "the task", runs)
	c.Restart()
	if harness.Eventually(t, "the task after SIGKILL", runs); reported() == nil {
		t.Fatal("SIGKILL counts as a lack of memory")
	}

	c.Kill()
	n.LimitMemory(1 << 20)
	harness.Must(t, n.Spawn())
	harness.Eventually(t, "the kernel's kill", func() error {
		if n.Running() {
			return errors.New("the node runs")
		}
		return nil
	})
	n.LimitMemory(64 << 20)
	c.Start()
	harness.Eventually(t, "the finding", reported)
	harness.Eventually(t, "the task after the kill", runs)
}
