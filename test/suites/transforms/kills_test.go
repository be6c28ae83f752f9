//go:build transforms

package transforms

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/test/harness"
)

var killSeed = flag.Uint64("transforms.seed", 0, "the seed of the kill tests; by default it is random")

// killSteps have state, fail on some records, and route others.
const killSteps = `
[[step]]
type = "jq"
expr = 'select(.temp + 0 > 5)'

[[step]]
type = "anomaly"
field = "temp"
warmup = 10
quiet = 3

[[step]]
type = "jq"
topic = 'if .temp > 97 then "ROUTE" else null end'
topics = ["ROUTE"]

[[step]]
type = "window"
size = "10s"
fields = ["temp"]
idle = "never"
`

// sensors produces readings of 50 keys into the topic "in".
type sensors struct {
	random *rand.Rand
	count  int
}

func newSensors(t *testing.T) *sensors {
	seed := *killSeed
	if seed == 0 {
		seed = rand.Uint64()
	}
	t.Logf("-transforms.seed %d", seed)
	return &sensors{random: rand.New(rand.NewPCG(seed, 0))}
}

func (s *sensors) next(n int) (records []*kgo.Record) {
	for range n {
		s.count++
		at := time.Now().Truncate(24 * time.Hour).Add(-48*time.Hour + time.Duration(s.count)*50*time.Millisecond)
		value := fmt.Sprintf(`{"n":%d,"temp":%.2f}`, s.count, 100*s.random.Float64())
		switch s.random.IntN(200) {
		case 0:
			value = fmt.Sprintf(`{"n":%d,"temp":"broken"}`, s.count)
		case 1:
			at = at.Add(-time.Minute) // late
		}
		records = append(records, &kgo.Record{Topic: "in", Key: fmt.Appendf(nil, "s%d", s.random.IntN(50)), Value: []byte(value), Timestamp: at})
	}
	return records
}

func (n *node) createKillTransform(name string) {
	steps := harness.File(n.t, "steps.toml", strings.ReplaceAll(killSteps, "ROUTE", name+".hot"))
	n.CLI("transform", "create", name, "--from", "in", "--to", name, "--steps", steps)
}

// children returns the IDs of the node's child processes.
func (n *node) children() (ids []int) { return childrenOf(n.PID()) }

func childrenOf(parent int) (ids []int) {
	files, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, file := range files {
		text, _ := os.ReadFile(file)
		_, rest, _ := strings.Cut(string(text), ") ")
		if fields := strings.Fields(rest); len(fields) > 1 && fields[1] == strconv.Itoa(parent) {
			id, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			ids = append(ids, id)
		}
	}
	return ids
}

// compareWithUndisturbed runs the same steps without kills, and compares the outputs and the counts.
func (n *node) compareWithUndisturbed(name string, produced int) {
	t := n.t
	got := n.drain(name).Progress
	n.createKillTransform("calm")
	want := n.drain("calm").Progress
	got.CommittedMs, want.CommittedMs = 0, 0
	if *got != *want || want.Read != int64(produced) || min(want.Written, want.Filtered, want.Errors, want.Late, want.Anomalies) == 0 {
		t.Errorf("after %d records, the counts are %+v, and undisturbed %+v", produced, *got, *want)
	}
	t.Logf("counts: %+v", *got)
	for _, suffix := range []string{"", ".hot", ".dead-letters"} {
		got, want := describe(n.readAll(name+suffix)), describe(n.readAll("calm"+suffix))
		if suffix == ".dead-letters" { // they have one partition, in which the input's partitions interleave
			slices.Sort(got)
			slices.Sort(want)
		}
		if len(want) == 0 || len(got) != len(want) {
			t.Errorf("topic %s has %d records, and undisturbed %d", name+suffix, len(got), len(want))
		}
		for i := range min(len(got), len(want)) {
			if got[i] != want[i] {
				t.Fatalf("record %d of topic %s is %s, and undisturbed %s", i, name+suffix, got[i], want[i])
			}
		}
	}
}

// describe returns a line for each record, by partition and then by offset.
func describe(records []*kgo.Record) (lines []string) {
	slices.SortStableFunc(records, func(a, b *kgo.Record) int { return int(a.Partition - b.Partition) })
	for _, r := range records {
		line := fmt.Sprintf("%d %s %s", r.Partition, r.Key, r.Value)
		if reason := header(r, "exception.message"); reason != "" {
			line += fmt.Sprintf(" %s-%s@%s %s", header(r, "topic"), header(r, "partition"), header(r, "offset"), reason)
		} else {
			line += " " + r.Timestamp.String()
		}
		lines = append(lines, line)
	}
	return lines
}

// header returns a header of a dead letter.
func header(r *kgo.Record, name string) string {
	for _, h := range r.Headers {
		if h.Key == "__connect.errors."+name {
			return string(h.Value)
		}
	}
	return ""
}

// Two of three kills hit the node, and the others its child. Every other kill waits for the moment at
// which the output grows, which is between the first write of a transaction and its commit.
func TestKills(t *testing.T) {
	n, input := startNode(t), newSensors(t)
	n.createTopic("in", 3)
	n.createKillTransform("out")
	for kill := range 30 {
		n.awaitChild("out")
		grown := n.watchGrowth("out")
		n.produce(input.next(1000 + input.random.IntN(3000))...)
		if kill%2 == 0 {
			grown()
		} else {
			time.Sleep(time.Duration(input.random.IntN(1200)) * time.Millisecond) // a random moment, not a state
		}
		if children := n.children(); kill%3 == 2 && len(children) == 1 {
			harness.Must(t, syscall.Kill(children[0], syscall.SIGKILL))
			continue
		}
		n.Cluster.Kill()
		n.Cluster.Start()
	}
	n.compareWithUndisturbed("out", input.count)
	t.Logf("the kills have aborted %d transactions with output", n.abortedIn("out"))
}

// abortedIn counts the aborted transactions in the first partition of a topic.
func (n *node) abortedIn(topic string) int {
	request := kmsg.NewPtrFetchRequest()
	request.MaxBytes, request.IsolationLevel = 50<<20, 1
	metadata, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).RequestWith(n.t.Context(), n.client())
	harness.Must(n.t, err)
	first := kmsg.NewFetchRequestTopicPartition()
	first.PartitionMaxBytes = request.MaxBytes
	request.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: metadata.Topics[0].TopicID, Partitions: []kmsg.FetchRequestTopicPartition{first}}}
	response, err := request.RequestWith(n.t.Context(), n.client().SeedBrokers()[0])
	harness.Must(n.t, err)
	return len(response.Topics[0].Partitions[0].AbortedTransactions)
}

// awaitChild waits until a transform runs, so that the next kill does not hit a task that is starting.
func (n *node) awaitChild(name string) {
	n.await(name, func(s status) bool { return s.State == "RUNNING" && len(n.children()) > 0 })
}

// watchGrowth returns a function that waits until a topic has an uncommitted or committed new record.
func (n *node) watchGrowth(topic string) (wait func()) {
	client := n.client(kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	return func() {
		defer client.Close()
		client.PollFetches(harness.Within(n.t, 3*time.Second)) // if it misses the record, the kill comes later
	}
}

// The transform moves to another node, while that node's death also moves leaders and coordinators.
func TestFailover(t *testing.T) {
	nodes, input := startNodes(t, harness.Config{Nodes: 3}), newSensors(t)
	c := nodes[0].Cluster
	c.AwaitBrokers()
	nodes[0].createTopic("in", 3)
	nodes[0].createKillTransform("out")
	for range 3 {
		owner := nodes[0].await("out", func(s status) bool { return s.State == "RUNNING" }).Node
		victim, survivor := c.Nodes[owner-1], nodes[owner%3]
		grown := survivor.watchGrowth("out")
		survivor.produce(input.next(3000)...)
		grown()
		c.Kill(victim)
		survivor.produce(input.next(2000)...)
		if s := survivor.drain("out"); s.Node == owner {
			t.Errorf("the transform is still on node %d, which is dead", owner)
		}
		c.Start(victim)
		harness.Until(t, "all replicas are in sync", func() bool {
			return !slices.ContainsFunc(nodes, func(n *node) bool { return n.metric("cairn_under_replicated_partitions") != 0 })
		})
	}
	nodes[0].compareWithUndisturbed("out", input.count)
}

// metric returns the value of the first series whose line begins with the prefix, or -1.
func (n *node) metric(prefix string) float64 {
	text, _ := n.Get("/metrics")
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); strings.HasPrefix(line, prefix) {
			value, _ := strconv.ParseFloat(fields[len(fields)-1], 64)
			return value
		}
	}
	return -1
}
