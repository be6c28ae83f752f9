//go:build connectors

package connectors

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/platform/loopback"
	"cairn/test/nodes/box"
	"cairn/test/nodes/process"
)

// patience is how long a test waits for a state.
const patience = 2 * time.Minute

// binary is the cairn under test.
var binary = os.Getenv("CAIRN_BINARY")

func TestMain(m *testing.M) { os.Exit(buildAndRun(m)) }

func buildAndRun(m *testing.M) int {
	if binary == "" {
		dir, err := os.MkdirTemp("", "cairn-connectors.")
		if err != nil {
			fmt.Println(err)
			return 1
		}
		defer os.RemoveAll(dir)
		binary = filepath.Join(dir, "cairn")
		build := exec.Command("go", "build", "-trimpath", "-o", binary, "cairn/cmd/cairn")
		build.Env = append(os.Environ(), "CGO_ENABLED=0")
		if out, err := build.CombinedOutput(); err != nil {
			fmt.Printf("build cairn: %v\n%s", err, out)
			return 1
		}
	}
	return m.Run()
}

// node is a cairn process, whose ports and data stay the same when it restarts.
type node struct {
	*box.Box
	t   testing.TB
	dir string
}

// startNode starts a node with the given cairn.toml.
func startNode(t testing.TB, config string) *node {
	t.Helper()
	n := &node{t: t, dir: t.TempDir()}
	file, log := filepath.Join(n.dir, "cairn.toml"), filepath.Join(n.dir, "cairn.log")
	write(t, file, config)
	var err error
	if n.Box, err = box.New(box.Config{Binary: binary, Data: filepath.Join(n.dir, "data"), Log: log, Flags: []string{"--config", file}}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.kill(); showOnFailure(t, log) })
	n.start()
	return n
}

func showOnFailure(t testing.TB, log string) {
	if text, _ := os.ReadFile(log); t.Failed() {
		t.Logf("the end of %s:\n%s", filepath.Base(log), text[max(len(text)-4000, 0):])
	}
}

func (n *node) start() {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := n.Start(ctx); err != nil {
		n.t.Fatal(err)
	}
}

// kill sends SIGKILL.
func (n *node) kill() {
	if n.Running() {
		n.Kill()
	}
}

// try runs a cairn command against the node, and returns all that it has printed.
func (n *node) try(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	c := exec.CommandContext(ctx, binary, args...)
	c.Env = []string{"HOME=" + n.dir, "CAIRN_HTTP=" + n.HTTP, "CAIRN_BOOTSTRAP=" + n.Kafka}
	out, err := c.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("cairn %s: %w\n%s", strings.Join(args, " "), err, out)
	}
	return string(out), err
}

// cairn is like try, but fails the test on an error.
func (n *node) cairn(args ...string) string {
	n.t.Helper()
	out, err := n.try(args...)
	if err != nil {
		n.t.Fatal(err)
	}
	return out
}

func (n *node) kafka(opts ...kgo.Opt) *kgo.Client {
	n.t.Helper()
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(n.Kafka), kgo.MetadataMinAge(100 * time.Millisecond)}, opts...)...)
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(client.Close)
	return client
}

// await consumes a topic from its start until done is satisfied, and returns the records so far.
func (n *node) await(topic string, done func(all []*kgo.Record) bool) (all []*kgo.Record) {
	n.t.Helper()
	client := n.kafka(kgo.ConsumeTopics(topic))
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for !done(all) {
		fetches := client.PollFetches(ctx)
		if all = append(all, fetches.Records()...); ctx.Err() != nil {
			for _, r := range all[max(len(all)-5, 0):] {
				n.t.Logf("%d:%d %.200q", r.Partition, r.Offset, r.Value)
			}
			n.t.Fatalf("topic %s has %d records after %v, and not the expected ones", topic, len(all), patience)
		}
	}
	return all
}

// count returns the number of offsets in a topic, or 0 if it does not exist.
func count(client *kgo.Client, topic string) (total int) {
	ends, _ := kadm.NewClient(client).ListEndOffsets(context.Background(), topic)
	ends.Each(func(o kadm.ListedOffset) { total += int(max(o.Offset, 0)) })
	return total
}

// records returns the records that a topic has now.
func (n *node) records(topic string) []*kgo.Record {
	n.t.Helper()
	client := n.kafka()
	defer client.Close()
	total := count(client, topic)
	return n.await(topic, func(all []*kgo.Record) bool { return len(all) >= total })
}

func header(r *kgo.Record, key string) string {
	for _, h := range r.Headers {
		if h.Key == key {
			return string(h.Value)
		}
	}
	return ""
}

// need installs a Debian package unless a command, or a file given by its absolute path, exists.
func need(t testing.TB, name, debian string) {
	t.Helper()
	if _, err := os.Stat(name); err != nil || !filepath.IsAbs(name) {
		run(t, "../check/need", name, debian)
	}
}

// run runs a program to its end, and returns all that it has printed.
func run(t testing.TB, args ...string) string {
	t.Helper()
	out, err := exec.Command(args[0], args[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// spawn starts a program that ends with the test. Its output goes to a file in dir.
func spawn(t testing.TB, dir string, args ...string) *process.Process {
	t.Helper()
	p, log := &process.Process{}, filepath.Join(dir, filepath.Base(args[0])+".log")
	if err := p.Start(log, nil, args...); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Forget(); showOnFailure(t, log) })
	return p
}

func freeAddress(t testing.TB) string {
	t.Helper()
	address, err := loopback.Address()
	if err != nil {
		t.Fatal(err)
	}
	return address
}

func awaitPort(t testing.TB, address string) {
	t.Helper()
	eventually(t, "a listener on "+address, func() error {
		c, err := net.Dial("tcp", address)
		if err == nil {
			c.Close()
		}
		return err
	})
}

func eventually(t testing.TB, what string, check func() error) {
	t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		err := check()
		if err == nil {
			return
		} else if time.Now().After(deadline) {
			t.Fatalf("waiting for %s: %v", what, err)
		}
	}
}

func write(t testing.TB, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
