//go:build transforms

package transforms

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/nodes/box"
)

var prebuilt = flag.String("transforms.cairn", "", "the cairn binary; by default it is built")

// patience is how long a test waits for something that must happen, even on an overloaded machine.
const patience = 3 * time.Minute

var built struct {
	once sync.Once
	dir  string
	err  error
}

func TestMain(m *testing.M) {
	code := m.Run()
	if built.dir != "" {
		_ = os.RemoveAll(built.dir)
	}
	os.Exit(code)
}

// binary returns the path of the cairn binary.
func binary(t testing.TB) string {
	t.Helper()
	if *prebuilt != "" {
		return *prebuilt
	}
	built.once.Do(func() {
		if built.dir, built.err = os.MkdirTemp("", "transforms"); built.err != nil {
			return
		}
		build := exec.Command("go", "build", "-trimpath", "-o", built.dir, "cairn/cmd/cairn")
		build.Env = append(os.Environ(), "CGO_ENABLED=0")
		if out, err := build.CombinedOutput(); err != nil {
			built.err = fmt.Errorf("build cairn: %w\n%s", err, out)
		}
	})
	must(t, built.err)
	return filepath.Join(built.dir, "cairn")
}

// node is a cairn process.
type node struct {
	t           testing.TB
	box         *box.Box
	kafka, http string
	login       []string // the environment with which commands authenticate
}

// startNode starts a standalone node that ends with the test.
func startNode(t testing.TB, flags ...string) *node {
	t.Helper()
	return startWith(t, box.Config{Binary: binary(t), Flags: flags})
}

// startWith is startNode with more control. It sets the directory and the log.
func startWith(t testing.TB, cfg box.Config) *node {
	t.Helper()
	dir := t.TempDir()
	if cfg.Log = filepath.Join(dir, "cairn.log"); cfg.Data == "" {
		cfg.Data = filepath.Join(dir, "data")
	}
	b, err := box.New(cfg)
	must(t, err)
	n := wrap(t, b, cfg.Log)
	n.start()
	return n
}

// startCluster starts nodes that form a cluster.
func startCluster(t testing.TB, count int) (nodes []*node) {
	t.Helper()
	boxes, err := box.Join(binary(t), t.TempDir(), count)
	must(t, err)
	for _, b := range boxes {
		nodes = append(nodes, wrap(t, b, filepath.Join(filepath.Dir(b.Data()), "cairn.log")))
		must(t, b.Spawn())
	}
	for _, b := range boxes {
		must(t, b.Ready(within(t, patience)))
	}
	eventually(t, "all brokers are registered", func() bool {
		brokers, err := kadm.NewClient(nodes[0].client()).ListBrokers(t.Context())
		return err == nil && len(brokers) == count
	})
	return nodes
}

func wrap(t testing.TB, b *box.Box, log string) *node {
	t.Cleanup(func() {
		b.Kill()
		if text, err := os.ReadFile(log); t.Failed() && err == nil {
			t.Logf("the end of %s:\n%s", log, text[max(len(text)-3000, 0):])
		}
	})
	return &node{t: t, box: b, kafka: b.Kafka, http: b.HTTP}
}

func (n *node) start() {
	n.t.Helper()
	must(n.t, n.box.Start(within(n.t, patience)))
}

func (n *node) kill() { n.box.Kill() }

// try runs a command against the node.
func (n *node) try(stdin string, args ...string) (stdout, stderr string, err error) {
	cmd := exec.CommandContext(within(n.t, patience), binary(n.t), args...)
	var out, errs bytes.Buffer
	if args[0] != "start" { // it would take the variables for settings
		cmd.Env = append(os.Environ(), "CAIRN_HTTP="+n.http, "CAIRN_BOOTSTRAP="+n.kafka, "CAIRN_SERVERS="+n.box.ZooKeeper)
		cmd.Env = append(cmd.Env, n.login...)
	}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &out, &errs
	err = cmd.Run()
	return out.String(), errs.String(), err
}

// cairn runs a command that must succeed, and returns its standard output.
func (n *node) cairn(args ...string) string {
	n.t.Helper()
	stdout, stderr, err := n.try("", args...)
	if err != nil {
		n.t.Fatalf("cairn %s: %v\n%s", strings.Join(args, " "), err, stderr)
	}
	return stdout
}

// client returns a Kafka client that is closed at the end of the test.
func (n *node) client(options ...kgo.Opt) *kgo.Client {
	n.t.Helper()
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(n.kafka), kgo.MetadataMinAge(50 * time.Millisecond)}, options...)...)
	must(n.t, err)
	n.t.Cleanup(client.Close)
	return client
}

func (n *node) createTopic(name string, partitions int32) {
	n.t.Helper()
	_, err := kadm.NewClient(n.client()).CreateTopic(within(n.t, patience), partitions, -1, nil, name)
	must(n.t, err)
}

// produce writes records, and chooses their partitions by key.
func (n *node) produce(records ...*kgo.Record) {
	n.t.Helper()
	client := n.client()
	defer client.Close()
	must(n.t, client.ProduceSync(within(n.t, patience), records...).FirstErr())
}

// readAll returns the committed records of a topic, up to the end of the transactions that are open now.
func (n *node) readAll(topic string) (records []*kgo.Record) {
	n.t.Helper()
	ctx := within(n.t, patience)
	client := n.client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.FetchMaxWait(100*time.Millisecond))
	defer client.Close()
	ends := map[int32]int64{}
	eventually(n.t, "the end of topic "+topic+" is known", func() bool {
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
		must(n.t, ctx.Err())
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
	stdout, stderr, err := n.try("", "transform", "status", name, "--json")
	if err != nil {
		return s, fmt.Errorf("%w: %s", err, stderr)
	}
	return s, json.Unmarshal([]byte(stdout), &s)
}

func (n *node) status(name string) status {
	n.t.Helper()
	s, err := n.tryStatus(name)
	must(n.t, err)
	return s
}

// await waits until a transform has committed, and its status satisfies a condition.
func (n *node) await(name string, done func(status) bool) status {
	n.t.Helper()
	for began := time.Now(); ; time.Sleep(200 * time.Millisecond) {
		s, err := n.tryStatus(name)
		if err == nil && s.Progress != nil && s.Progress.CommittedMs != 0 && done(s) {
			return s
		}
		if time.Since(began) > patience {
			n.t.Fatalf("timed out waiting for transform %s: %+v, progress %+v, error %v", name, s, s.Progress, err)
		}
	}
}

// drain waits until a transform has committed all of its input.
func (n *node) drain(name string) status {
	n.t.Helper()
	return n.await(name, func(s status) bool { return s.Progress.Lag == 0 })
}

// writeFile writes a file that is removed at the end of the test, and returns its path.
func writeFile(t testing.TB, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func eventually(t testing.TB, what string, done func() bool) {
	t.Helper()
	for began := time.Now(); !done(); time.Sleep(50 * time.Millisecond) {
		if time.Since(began) > patience {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

func within(t testing.TB, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

func must(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}
