//go:build migrate

package migrate

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

// running is a command in the background.
type running struct {
	t     testing.TB
	cmd   *exec.Cmd
	log   string
	wait  func() error
	ended atomic.Bool
}

func runInBackground(t testing.TB, n *harness.Node, args ...string) *running {
	out, err := os.Create(filepath.Join(t.TempDir(), "output"))
	harness.Must(t, err)
	r := &running{t: t, cmd: n.Command(harness.Within(t, 30*time.Minute), harness.Binary(t), args...), log: out.Name()}
	r.cmd.Stdout, r.cmd.Stderr, r.wait = out, out, sync.OnceValue(r.cmd.Wait)
	harness.Must(t, r.cmd.Start(), out.Close())
	go func() {
		_ = r.wait()
		r.ended.Store(true)
	}()
	t.Cleanup(func() {
		r.kill()
		t.Logf("%.6000s", r.output())
	})
	return r
}

func (r *running) output() string {
	text, _ := os.ReadFile(r.log)
	return string(text)
}

func (r *running) await(text string) {
	r.t.Helper()
	harness.Until(r.t, "the output "+text, func() bool { return r.ended.Load() || strings.Contains(r.output(), text) })
	if !strings.Contains(r.output(), text) {
		r.t.Fatalf("the command has ended without the output %q", text)
	}
}

// awaitProgress waits for two further lines about the lag, the second of which is from a later round.
func (r *running) awaitProgress() {
	r.t.Helper()
	lines := func() int { return strings.Count(r.output(), "lag: 0 records") }
	before := lines()
	harness.Until(r.t, "further copied records", func() bool { return r.ended.Load() || lines() >= before+2 })
}

func (r *running) kill() {
	_ = r.cmd.Process.Kill() // it may have ended
	_ = r.wait()
}

// repeat calls step every few milliseconds until the result is called.
func repeat(t testing.TB, step func(ctx context.Context, i int)) (stop func()) {
	ctx, cancel := context.WithCancel(harness.Within(t, 20*time.Minute))
	var done sync.WaitGroup
	done.Go(func() {
		for i, pace := 0, time.Tick(20*time.Millisecond); ctx.Err() == nil; i++ {
			step(context.WithoutCancel(ctx), i)
			<-pace
		}
	})
	stop = func() {
		cancel()
		done.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// startClients writes transactions, of which a third abort, to payments, and updates and tombstones to
// prices. A group reads payments.
func (k *kafka) startClients() (stop func()) {
	t, random := k.t, rand.New(rand.NewPCG(1, 2))
	till, prices := connect(t, k.open, kgo.TransactionalID("till")), connect(t, k.open)
	books := connect(t, k.open, kgo.ConsumerGroup("books"), kgo.ConsumeTopics("payments"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	must := func(errs ...error) {
		if err := slices.DeleteFunc(errs, func(err error) bool { return err == nil }); len(err) > 0 {
			t.Error(err)
		}
	}
	stops := []func(){
		repeat(t, func(ctx context.Context, i int) {
			sale := &kgo.Record{Topic: "payments", Value: fmt.Appendf(nil, "sale %d", i)}
			must(till.BeginTransaction(), till.ProduceSync(ctx, sale).FirstErr(), till.EndTransaction(ctx, i%3 != 0))
		}),
		repeat(t, func(ctx context.Context, i int) {
			price := &kgo.Record{Topic: "prices", Key: fmt.Append(nil, random.IntN(200))}
			if random.IntN(4) > 0 {
				price.Value = fmt.Append(nil, i)
			}
			must(prices.ProduceSync(ctx, price).FirstErr())
		}),
		repeat(t, func(ctx context.Context, _ int) {
			ctx, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
			defer cancel()
			books.PollRecords(ctx, 1)
		}),
	}
	return func() {
		for _, stop := range stops {
			stop()
		}
		books.Close()
	}
}

func (k *kafka) create(topic string, partitions int32, settings ...string) {
	configs := map[string]*string{}
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		configs[name] = &value
	}
	harness.Eventually(k.t, "the creation of "+topic, func() error {
		_, err := k.admin.CreateTopic(harness.Context(k.t), partitions, 1, configs, topic)
		return err
	})
}

// write appends a record with a new client, which knows no earlier topic of that name.
func (k *kafka) write(topic string, partition int32, key string, value []byte) {
	client := connect(k.t, k.open, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer client.Close()
	harness.Must(k.t, client.ProduceSync(harness.Context(k.t), &kgo.Record{Topic: topic, Partition: partition, Key: []byte(key), Value: value}).FirstErr())
}

func readRecords(t testing.TB, client *kgo.Client, topic string) []*kgo.Record {
	t.Helper()
	records, err := harness.Records(harness.Context(t), client, topic)
	harness.Must(t, err)
	return records
}

func lastValues(t testing.TB, client *kgo.Client, topic string) map[string]string {
	values := map[string]string{}
	for _, r := range readRecords(t, client, topic) {
		if values[string(r.Key)] = string(r.Value); r.Value == nil {
			delete(values, string(r.Key))
		}
	}
	return values
}

func offsetsAndValues(t testing.TB, client *kgo.Client, topic string) (all []string) {
	for _, r := range readRecords(t, client, topic) {
		all = append(all, fmt.Sprintf("%d/%d=%s", r.Partition, r.Offset, r.Value))
	}
	return all
}

func TestFollowUnderLoad(t *testing.T) {
	k := startKafka4(t)
	k.grant()
	k.fill(1)
	k.create("prices", 2, "cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0.01")
	for _, name := range []string{"recreated", "deleted", "grown", "test-1", "strimzi.cruisecontrol.metrics"} {
		k.create(name, 1)
		k.write(name, 0, "k", []byte("old"))
	}
	k.tool(k.open, "kafka.admin.ConfigCommand --alter --entity-type groups --entity-name books --add-config consumer.session.timeout.ms=50000")
	metrics := connect(t, k.open)
	repeat(t, func(ctx context.Context, _ int) {
		metrics.Produce(ctx, &kgo.Record{Topic: "strimzi.cruisecontrol.metrics"}, nil)
	})
	stopClients := k.startClients()

	c, login := startTarget(t)
	c.CLI("topic", "create", "payments", "--partitions", "4")
	c.CLI("topic", "create", "mine")
	c.CLI("acl", "allow", "dashboard", "read", "--topic", "mine")
	command := func(more ...string) []string {
		return k.command(append(more, "--exclude-topic", "test-*", "--kafka-metadata", k.logs)...)
	}
	follower := runInBackground(t, c.Nodes[0], command("--follow")...)
	follower.await("has caught up")
	contains(t, follower.output(), "strimzi.cruisecontrol.metrics", "not selected, and do not move: test-1", "topic payments: Kafka's partitions")
	for _, topic := range []string{"unknown", "payments"} {
		_, err := c.Nodes[0].TryCLI("", "produce", topic, "refused")
		contains(t, fmt.Sprint(err), "until its import from Kafka")
	}

	_, err := k.admin.DeleteTopics(harness.Context(t), "recreated", "deleted")
	_, growth := k.admin.CreatePartitions(harness.Context(t), 2, "grown")
	harness.Must(t, err, growth)
	k.create("recreated", 1)
	k.create("created", 1)
	for topic, partition := range map[string]int32{"recreated": 0, "created": 0, "grown": 2} {
		k.write(topic, partition, "k", []byte("new"))
	}
	follower.await("The copy of topic deleted is deleted")

	follower.kill()
	follower = runInBackground(t, c.Nodes[0], command("--follow")...)
	follower.await("has caught up")
	for _, n := range c.Nodes[:2] { // the first receives the requests
		c.Kill(n)
		c.Start(n)
		follower.awaitProgress()
	}
	if strings.Contains(follower.output(), "Topic payments is copied again") {
		t.Error("an interruption has discarded the copy")
	}

	_, err = c.Nodes[1].TryCLI("", command("--finish")...)
	contains(t, fmt.Sprint(err), "stop its producers", "records of p")
	harness.Must(t, follower.wait())
	stopClients()
	_, err = c.Nodes[1].TryCLI("", k.command("--finish")...)
	contains(t, fmt.Sprint(err), "another selection")

	slow := connect(t, k.open, kgo.TransactionalID("slow"), kgo.TransactionTimeout(10*time.Minute))
	harness.Must(t, slow.BeginTransaction())
	k.produce(slow, "payments", "k", "very last")
	finisher := runInBackground(t, c.Nodes[2], command("--finish")...)
	finisher.await(`Waiting for these open transactions to end or time out: "slow" in payments-0`)
	harness.Must(t, slow.EndTransaction(harness.Context(t), kgo.TryCommit), finisher.wait())

	contains(t, c.CLI("acl", "list"), "dashboard")
	contains(t, c.CLI("topic", "list"), "mine")
	contains(t, k.tool(c.Any().Kafka, "kafka.admin.ConfigCommand --describe --entity-type groups --entity-name books"), "consumer.session.timeout.ms=50000")
	c.CLI("topic", "delete", "mine", "--yes")
	c.CLI("acl", "remove", "dashboard", "read", "--topic", "mine")
	_, err = k.admin.DeleteTopics(harness.Context(t), "test-1", "strimzi.cruisecontrol.metrics")
	harness.Must(t, err)
	k.compare(c.Any().Kafka, k.describe(k.open))
	client := connect(t, c.Any().Kafka)
	if got, want := lastValues(t, client, "prices"), lastValues(t, k.client, "prices"); !maps.Equal(got, want) || len(want) < 50 {
		t.Errorf("the prices are %v, want %v", got, want)
	}
	for topic, want := range map[string]string{"recreated": "[0/0=new]", "created": "[0/0=new]", "grown": "[0/0=old 2/0=new]"} {
		if got := fmt.Sprint(offsetsAndValues(t, client, topic)); got != want {
			t.Errorf("topic %s has %s, want %s", topic, got, want)
		}
	}
	committed, err := k.admin.FetchOffsets(harness.Context(t), "books")
	harness.Must(t, err)
	if first, at := firstUnread(t, c, login), committed["payments"][0].At; first < at || first > at+3 { // markers and an aborted record
		t.Errorf("the group continues at offset %d, but has committed %d", first, at)
	}
}

// A source that has lost or compacted what the copy relies on makes the topic start again.
func TestFollowAfterTheSourceHasChanged(t *testing.T) {
	k := startKafka4(t)
	k.create("truncated", 1)
	k.create("steady", 1)
	k.create("forgetful", 1, "cleanup.policy=compact", "segment.ms=50", "min.cleanable.dirty.ratio=0", "delete.retention.ms=1")
	k.write("steady", 0, "k", []byte("first"))
	k.write("truncated", 0, "k", []byte("first"))
	segment := filepath.Join(k.logs, "truncated-0", "00000000000000000000.log")
	early, err := os.Stat(segment)
	harness.Must(t, err)
	k.write("truncated", 0, "k", []byte("lost"))
	k.write("forgetful", 0, "gone", []byte("value"))
	k.write("forgetful", 0, "stays", []byte("value"))

	c := harness.StartCluster(t, harness.Config{})
	command := []string{"restore", "--from-kafka", k.open, "--allow-unprotected"}
	c.CLI("topic", "create", "steady", "--partitions", "7", "--config", "retention.ms=123456789")
	rehearsal := runInBackground(t, c.Any(), append(command, "--follow")...)
	rehearsal.await("has caught up")
	c.CLI("restore", "--cancel")
	harness.Must(t, rehearsal.wait())
	contains(t, c.CLI("topic", "describe", "steady", "--json"), "123456789", `"partition":6`)

	follower := runInBackground(t, c.Any(), append(command, "--follow")...)
	follower.await("has caught up")
	k.process.Kill()
	follower.await("Retrying")
	harness.Must(t, follower.cmd.Process.Signal(syscall.SIGSTOP), os.Truncate(segment, early.Size()))
	k.restart()
	for range 3 {
		k.write("truncated", 0, "k", []byte("other"))
	}
	k.write("steady", 0, "k", []byte("second"))
	harness.Must(t, follower.cmd.Process.Signal(syscall.SIGCONT))
	follower.await("Topic truncated is copied again")
	follower.kill()

	k.write("forgetful", 0, "gone", nil)
	harness.Until(t, "the removal of the tombstone", func() bool {
		k.write("forgetful", 0, "clock", []byte("tick"))
		return !slices.ContainsFunc(readRecords(t, k.client, "forgetful"), func(r *kgo.Record) bool { return string(r.Key) == "gone" })
	})
	raised, err := k.admin.AlterTopicConfigs(harness.Context(t), []kadm.AlterConfig{{Name: "delete.retention.ms", Value: new("86400000")}}, "forgetful")
	harness.Must(t, err, raised[0].Err)
	_, err = c.Any().TryCLI("", append(command, "--topic", "steady", "--follow")...)
	contains(t, fmt.Sprint(err), "unfinished copy of these topics", "forgetful, truncated")

	// A consumer that has not committed yet would read its records again.
	consumer := connect(t, k.open, kgo.ConsumerGroup("late"), kgo.ConsumeTopics("steady"), kgo.DisableAutoCommit())
	harness.Must(t, consumer.PollFetches(harness.Context(t)).Err())
	finisher := runInBackground(t, c.Any(), append(command, "--finish")...)
	finisher.await("Waiting for the members of these groups to stop or time out: late")
	harness.Must(t, consumer.CommitUncommittedOffsets(harness.Context(t)))
	consumer.Close()
	harness.Must(t, finisher.wait())
	contains(t, finisher.output(), "1 group")
	_, err = c.Any().TryCLI("", append(command, "--finish")...)
	contains(t, fmt.Sprint(err), "has already finished")
	contains(t, finisher.output(), "Topic forgetful is copied again", "delete.retention.ms")
	if strings.Contains(follower.output()+finisher.output(), "Topic steady is copied again") {
		t.Error("an unchanged topic was copied again")
	}
	for _, topic := range []string{"truncated", "steady"} {
		if got, want := offsetsAndValues(t, c.Kafka(), topic), offsetsAndValues(t, k.client, topic); !slices.Equal(got, want) {
			t.Errorf("topic %s has %s, want %s", topic, got, want)
		}
	}
	if got := fmt.Sprint(lastValues(t, c.Kafka(), "forgetful")); got != "map[clock:tick stays:value]" {
		t.Errorf("the compacted topic has %s", got)
	}
	offsets, err := kadm.NewClient(c.Kafka()).ListEndOffsets(harness.Context(t), "truncated")
	harness.Must(t, err, harness.Expect(offsets["truncated"][0].Offset == 4, "the end offsets are %v", offsets))
}
