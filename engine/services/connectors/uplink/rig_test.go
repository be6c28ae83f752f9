package uplink_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/kafka/batch"
	"cairn/engine/node/connecttest"
	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/services/connect/governor"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connect/task/tasktest"
	"cairn/engine/services/connectors/uplink"
	"cairn/platform/clock"
)

type keyValues = map[string]string

func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

func skipIfShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("too slow for -short")
	}
}

// kafka is a test's client of a standalone node.
type kafka struct {
	t       *testing.T
	address string
	client  *kgo.Client
	admin   *kadm.Client
}

func kafkaOf(t *testing.T, c *connecttest.Cluster) *kafka {
	k := &kafka{t: t, address: c.Address(1, "kafka")}
	k.client = k.newClient()
	k.admin = kadm.NewClient(k.client)
	return k
}

func (k *kafka) newClient(options ...kgo.Opt) *kgo.Client {
	client := must(kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(k.address), kgo.MetadataMinAge(10 * time.Millisecond), kgo.RecordPartitioner(kgo.ManualPartitioner()),
	}, options...)...))(k.t)
	k.t.Cleanup(client.Close)
	return client
}

// create takes the topic's settings as pairs of name and value.
func (k *kafka) create(topic string, partitions int32, pairs ...string) {
	k.t.Helper()
	configs := map[string]*string{}
	for i := 0; i < len(pairs); i += 2 {
		configs[pairs[i]] = &pairs[i+1]
	}
	must(k.admin.CreateTopic(k.t.Context(), partitions, -1, configs, topic))(k.t)
	connecttest.Eventually(k.t, "the topic has leaders", func() bool {
		ends, err := k.admin.ListEndOffsets(k.t.Context(), topic)
		return err == nil && ends.Error() == nil && len(ends[topic]) == int(partitions)
	})
}

func (k *kafka) delete(topic string) {
	k.t.Helper()
	must(k.admin.DeleteTopic(k.t.Context(), topic))(k.t)
	k.client.PurgeTopicsFromClient(topic)
	raw := kafkaclient.Local(k.client)
	defer raw.Close()
	connecttest.Eventually(k.t, "the topic is gone", func() bool {
		return must(raw.Metadata(k.t.Context(), []string{topic}))(k.t)[topic].Err != nil
	})
}

func (k *kafka) write(topic string, records ...*kgo.Record) {
	k.t.Helper()
	for _, r := range records {
		r.Topic = topic
	}
	if err := k.client.ProduceSync(k.t.Context(), records...).FirstErr(); err != nil {
		k.t.Fatal(err)
	}
}

// produce writes one record for each value to partition 0.
func (k *kafka) produce(topic string, values ...string) {
	k.t.Helper()
	var records []*kgo.Record
	for _, value := range values {
		records = append(records, kgo.StringRecord(value))
	}
	k.write(topic, records...)
}

// read returns all records of a topic without transactions, by partition and offset.
func (k *kafka) read(topic string) (records []*kgo.Record) {
	k.t.Helper()
	client := k.newClient(kgo.ConsumeTopics(topic), kgo.FetchMaxWait(50*time.Millisecond))
	defer client.Close()
	count := 0
	must(kadm.NewClient(client).ListEndOffsets(k.t.Context(), topic))(k.t).Each(func(o kadm.ListedOffset) { count += int(max(o.Offset, 0)) })
	for len(records) < count {
		records = append(records, client.PollFetches(k.t.Context()).Records()...)
	}
	slices.SortStableFunc(records, func(a, b *kgo.Record) int { return int(a.Partition - b.Partition) })
	return records
}

func (k *kafka) want(topic string, want ...string) {
	k.t.Helper()
	if got := valuesOf(k.read(topic)); !slices.Equal(got, want) {
		k.t.Fatalf("topic %s has %d records, want %d:\n got %.20q\nwant %.20q", topic, len(got), len(want), got[:min(len(got), 40)], want[:min(len(want), 40)])
	}
}

func valuesOf(records []*kgo.Record) (values []string) {
	for _, r := range records {
		values = append(values, string(r.Value))
	}
	return values
}

func header(r *kgo.Record, key string) string {
	if i := slices.IndexFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == key }); i >= 0 {
		return string(r.Headers[i].Value)
	}
	return ""
}

func numbered(prefix string, n int) (values []string) {
	for i := range n {
		values = append(values, fmt.Sprint(prefix, i))
	}
	return values
}

// noise returns n values that do not compress.
func noise(n, size int) (values []string) {
	random := rand.NewChaCha8([32]byte{})
	for range n {
		b := make([]byte, size)
		random.Read(b)
		values = append(values, string(b))
	}
	return values
}

// status is a link's report.
type status struct {
	Connected      bool
	Error          string
	Guarantee      string
	Compression    string
	BacklogRecords int64  `json:"backlog_records"`
	DrainSeconds   *int64 `json:"drain_seconds"`
	DiskSeconds    *int64 `json:"disk_seconds"`
	Sent           int64  `json:"sent_records"`
	Skipped        int64  `json:"skipped_records"`
	Dead           int64  `json:"dead_letter_records"`
	PossiblyTwice  int64  `json:"possibly_twice_records"`
	Lost           int64  `json:"lost_records"`
	LostExact      bool   `json:"lost_exact"`
	MonthBytes     int64  `json:"month_bytes"`
	findings       []task.Finding
}

func (s status) reports(text string) bool {
	return slices.ContainsFunc(s.findings, func(f task.Finding) bool { return strings.Contains(f.Text, text) })
}

func await(t *testing.T, get func() status, done func(status) bool) status {
	t.Helper()
	for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		if s := get(); done(s) {
			return s
		} else if time.Since(began) > connecttest.Timeout {
			t.Fatalf("timed out with the status %+v", s)
		}
	}
}

func sent(n int) func(status) bool { return func(s status) bool { return s.Sent >= int64(n) } }

func reports(text string) func(status) bool { return func(s status) bool { return s.reports(text) } }

// statusOf returns the status of a connector that the node's runtime runs.
func statusOf(t *testing.T, c *connecttest.Cluster, name string) func() status {
	return func() (s status) {
		if all, err := c.Runtime(1).Status(t.Context(), name); err == nil && len(all.Tasks) > 0 {
			json.Unmarshal(all.Tasks[0].Details, &s)
			s.findings = append(all.Tasks[0].Findings, all.Findings...)
		}
		return s
	}
}

// scene is a link between two nodes that tests share. Its task runs outside the edge's runtime, with
// its state in memory, so that a test can kill and clone it.
type scene struct {
	t            *testing.T
	edge, center *kafka
	proxy        *proxy
	// topic is unique to the test, and target is its name in the center.
	topic, target string
	typ           *task.Type
	clock         clock.Clock
	// cluster, if not empty, replaces the ID of the edge.
	cluster string
	memory  *governor.Lease
}

// link is one run of a task.
type link struct {
	t     *testing.T
	env   *task.Env
	state *tasktest.State
	stop  func() error
	done  <-chan struct{}
}

func newScene(t *testing.T, edge, center *connecttest.Cluster) *scene {
	topic := t.Name()[strings.LastIndex(t.Name(), "/")+1:]
	s := &scene{t: t, edge: kafkaOf(t, edge), center: kafkaOf(t, center), topic: topic, target: "shop7." + topic, typ: uplink.Uplink(), clock: clock.System()}
	s.proxy = newProxy(t, s.center.address)
	return s
}

func (s *scene) env(extra keyValues) *task.Env {
	all := keyValues{"bootstrap.servers": s.proxy.address(), "topics": s.topic, "site": "shop7", "linger.ms": "10", task.DeadLettersSetting: "dead." + s.topic}
	maps.Copy(all, extra)
	env := tasktest.NewEnv(s.t, s.typ, all, s.edge.address)
	env.Clock, env.ClusterID = s.clock, cmp.Or(s.cluster, env.ClusterID)
	env.Memory = s.memory
	return env
}

// start runs a task with the given state, which may be nil.
func (s *scene) start(state *tasktest.State, extra keyValues) *link {
	if state == nil {
		state = &tasktest.State{}
	}
	l := &link{t: s.t, env: s.env(extra), state: state}
	l.env.State = state
	l.stop, l.done = tasktest.Start(s.t, s.typ, l.env)
	return l
}

// loseResponse lets the next batch arrive, and cuts the link before its response.
func (s *scene) loseResponse(l *link, values ...string) {
	s.t.Helper()
	s.proxy.loseResponse.Store(true)
	one, raw := batch.NewBuilder(batch.NewOptions()), kafkaclient.Local(s.edge.client)
	defer raw.Close()
	for _, value := range values {
		one.Append(time.Now().UnixMilli(), nil, []byte(value))
	}
	batches := []kafkaclient.Batch{{Partition: kafkaclient.Partition{Topic: s.topic}, Data: must(one.Build(nil))(s.t)}}
	must(0, raw.Produce(s.t.Context(), kafkaclient.AnyBroker, batches, true)[0].Err)(s.t)
	l.await(func(st status) bool { return st.Error != "" })
}

func (l *link) status() (s status) {
	report := l.env.Report()
	json.Unmarshal(must(json.Marshal(report.Details))(l.t), &s)
	s.findings = report.Findings
	for _, i := range tasktest.Incidents(l.env) {
		s.findings = append(s.findings, task.Finding{Code: i.Code, Effect: i.Effect, Records: i.Records, Text: i.Text})
	}
	return s
}

func (l *link) await(done func(status) bool) status {
	l.t.Helper()
	return await(l.t, l.status, done)
}

// kill ends the task without a last write, and returns its stored state.
func (l *link) kill() *tasktest.State {
	state := l.state.TakeOver()
	l.stop()
	return state
}

// shutDown ends the task in order, and returns its stored state.
func (l *link) shutDown() *tasktest.State {
	l.t.Helper()
	if err := l.stop(); err != nil {
		l.t.Fatal(err)
	}
	return l.state.TakeOver()
}

// runScenes runs each test with its own topic and link, between two shared nodes.
func runScenes(t *testing.T, tests map[string]func(*testing.T, *scene)) {
	skipIfShort(t)
	runQuickScenes(t, tests)
}

// runQuickScenes is like runScenes, and also runs with -short.
func runQuickScenes(t *testing.T, tests map[string]func(*testing.T, *scene)) {
	edge, center := connecttest.Start(t, connecttest.Options{}), connecttest.Start(t, connecttest.Options{})
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newScene(t, edge, center))
		})
	}
}
