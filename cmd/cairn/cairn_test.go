package main

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"maps"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cairn/cmd/cairn/cli"
	"cairn/engine/auth/policy"
	"cairn/engine/base/limits"
	"cairn/engine/broker"
	"cairn/engine/node"
	"cairn/platform/clock"
	"cairn/platform/loopback"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
	"cairn/platform/unixsocket"
	"cairn/platform/vfs"
)

// testNode is a node in this process, on ports of its own, and the flags that lead to it.
type testNode struct {
	t    *testing.T
	data string
	at   map[string]net.Addr
}

// halfEmpty reports a disk as at most half full, so that the findings of cairn doctor do not depend
// on the other files of the machine.
type halfEmpty struct{ vfs.FS }

func (h halfEmpty) Usage(dir string) (vfs.Usage, error) {
	u, err := h.FS.Usage(dir)
	u.Total = min(u.Total, 2*u.Free)
	return u, err
}

// serveNode starts a node; settings are more of Kafka's.
func serveNode(t *testing.T, settings ...map[string]string) *testNode {
	t.Helper()
	return serveOn(t, vfs.OS(), settings...)
}

// serveOn is like serveNode, on the given file system.
func serveOn(t *testing.T, fs vfs.FS, settings ...map[string]string) *testNode {
	t.Helper()
	kafka := map[string]string{"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "1"}
	for _, more := range settings {
		maps.Copy(kafka, more)
	}
	s := &testNode{t: t, data: t.TempDir()}
	const anyPort = "127.0.0.1:0"
	wall := clock.System()
	n, err := node.Open(
		node.Config{
			Version: "test", Data: s.data, HTTP: anyPort, CPUs: 2, Limits: limits.Derive(256 << 20), Anonymous: []string{policy.HTTP}, // for requests through a proxy
			Kafka:     &broker.OperatorSettings{Listen: anyPort, Settings: kafka},
			ZooKeeper: &node.ZooKeeper{Listen: anyPort},
		},
		node.Deps{
			Runtime: mailbox.NewThreads(wall), Clock: wall, FS: halfEmpty{fs}, Observer: observe.Discard(), Random: rand.Reader, Listen: net.Listen,
			Socket: func() (net.Listener, error) { return unixsocket.Listen(unixsocket.Path(s.data)) },
		})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	})
	select {
	case <-n.Ready():
	case <-time.After(2 * time.Minute):
		t.Fatal("not ready after two minutes")
	}
	s.at = n.Addresses()
	return s
}

// result is what a command did.
type result struct {
	line      string
	code      int
	out, errs string
}

func cairn(in string, args ...string) result {
	var out, errs bytes.Buffer
	code := run(args, strings.NewReader(in), &out, &errs)
	return result{strings.Join(args, " "), code, out.String(), errs.String()}
}

// do runs a command line against the node, with in as its standard input. Words are split at
// spaces.
func (s *testNode) do(in, line string) result {
	r := s.doArgs(in, strings.Fields(line))
	r.line = line
	return r
}

func (s *testNode) doArgs(in string, args []string) result {
	switch args[0] {
	case "zk":
		args = append(args, "--servers", s.at["zookeeper"].String())
	case "backup", "restore", "cluster", "user", "connect", "transform":
		args = append(args, "--http", s.at["http"].String())
	case "doctor":
		args = append(args, "--bootstrap", s.at["kafka"].String(), "--http", s.at["http"].String())
	default:
		args = append(args, "--bootstrap", s.at["kafka"].String())
	}
	return cairn(in, args...)
}

// rows parses output with --json: one object a line.
func (r result) rows(t *testing.T) []map[string]any {
	t.Helper()
	var rows []map[string]any
	for line := range strings.Lines(r.out) {
		var row map[string]any
		if err := json.Unmarshal([]byte(line), &row); err != nil {
			t.Fatalf("%s: %q: %v", r.line, line, err)
		}
		rows = append(rows, row)
	}
	return rows
}

// step is one command of a story: its input, its exit code, and what its output and its errors must
// hold.
type step struct {
	in, line string
	code     int
	out      []string
	errs     string
}

func (s *testNode) report(story []step) {
	s.t.Helper()
	for _, want := range story {
		r := s.do(want.in, want.line)
		if r.code != want.code || !strings.Contains(r.errs, want.errs) {
			s.t.Fatalf("%s: exit %d, want %d\n%s%s, want %q in it", want.line, r.code, want.code, r.out, r.errs, want.errs)
		}
		for _, part := range want.out {
			if !strings.Contains(strings.Join(strings.Fields(r.out), " "), part) {
				s.t.Fatalf("%s: %q is not in\n%s", want.line, part, r.out)
			}
		}
		if strings.Contains(want.line, "--json") {
			r.rows(s.t)
		}
	}
}

func TestTopicsRecordsAndGroups(t *testing.T) {
	t.Parallel()
	s := serveNode(t)
	s.report([]step{
		{line: "topic create t --partitions 2 --config retention.ms=1000000", out: []string{"Created topic t with 2 partitions and replication factor 1"}},
		{line: "topic create t", code: cli.ExitFailed, errs: "already exists"},
		{line: "topic create u --config retention.ms=soon", code: cli.ExitFailed, errs: "retention.ms"},
		{line: "topic create u --config retention", code: cli.ExitUsage, errs: "want setting=value"},
		{line: "topic create j --json", out: []string{`"topic":"j"`, `"partitions":1`}},
		{line: "topic list", out: []string{"TOPIC PARTITIONS REPLICAS j 1 1 t 2 1"}},
		{line: "topic list --json", out: []string{`"topic":"t"`}},
		{line: "produce t --partition 0 a b c", errs: "3 records acknowledged"},
		{in: "k=d\nk=e\n", line: "produce t --partition 0 --key-separator = --compress zstd --json", out: []string{`"acknowledged":2`}},
		{line: "produce t x --compress brotli", code: cli.ExitUsage, errs: "want none, gzip"},
		{line: "consume t --from start --max 5 --keys", out: []string{"a b c k d k e"}},
		{line: "consume t --from start --max 5 --json", out: []string{`"key":"k"`, `"key":null`, `"value":"e"`}},
		{line: "consume t --from 1773475200000", code: cli.ExitUsage, errs: "@1773475200000"},
		{line: "consume t --from middle", code: cli.ExitUsage, errs: "want start, end, an offset"},
		{line: "topic describe t", out: []string{"0 1 0 [1] [1] 0 5", "retention.ms 1000000 DYNAMIC_TOPIC_CONFIG yes"}},
		{line: "topic describe t --all --json", out: []string{`"partition":0`, `"setting":"min.insync.replicas"`}},
		{line: "topic describe nowhere", code: cli.ExitFailed, errs: "nowhere"},
		{line: "topic alter t --config max.message.bytes=4096 --unset retention.ms --partitions 3"},
		{line: "topic describe t", out: []string{"2 1 0 [1] [1] 0 0", "max.message.bytes 4096"}},
		{line: "topic alter t --partitions 1", code: cli.ExitFailed, errs: "add partitions to t"},
		{line: "topic alter t --config max.message.bytes=4096 --partitions 1", code: cli.ExitFailed, errs: "changed the settings of t, but"},
		{line: "topic alter t", code: cli.ExitUsage, errs: "nothing to change"},
		{line: "topic trim t --partition 0 --before 2 --json", out: []string{`"start":2`}},
		{line: "topic trim t --partition 0 --before 99", code: cli.ExitFailed, errs: "trim t-0"},
		{line: "consume t --from start --max 3", out: []string{"c d e"}},
		{line: "consume t --group g --from start --max 2", out: []string{"c d"}},
		{line: "group list", out: []string{"g Empty consumer classic"}},
		{line: "group describe g", out: []string{"Group g: Empty, 0 members, lag 1", "g t 0 4 5 1 - -"}},
		{line: "group describe g --json", out: []string{`"committed":4`}},
		{line: "group reset g --topic t --offset 3", out: []string{"g t 0 3"}},
		{line: "group reset g --topic t --to start", out: []string{"g t 0 2"}},
		{line: "group reset g --topic t --to end", out: []string{"g t 0 5"}},
		{line: "group reset g --topic t", code: cli.ExitUsage, errs: "one of --to start"},
		{line: "group reset g --topic t --to middle", code: cli.ExitUsage, errs: "want start, end, an offset"},
		{line: "group delete g"},
		{line: "group delete g", code: cli.ExitFailed, errs: "delete group g"},
		{line: "topic delete t j"},
		{line: "topic delete t", code: cli.ExitFailed, errs: "delete topic t"},
		{line: "doctor --json", out: []string{`"grade":"ok","text":"Kafka is reachable"`, `"text":"this node is serving clients"`}},
		{line: "cluster status", out: []string{"node 1 leads; 1 of 1 voter alive", "1 voter leader yes 0 test -"}},
		{line: "cluster status --json", out: []string{`"leader":1`}},
		{line: "cluster promote 1", code: cli.ExitFailed, errs: "alone"},
	})
}

func TestZnodes(t *testing.T) {
	t.Parallel()
	s := serveNode(t)
	s.report([]step{
		{line: "zk create /a hello", out: []string{"/a"}},
		{line: "zk create /a", code: cli.ExitFailed, errs: "create /a: zk: node already exists"},
		{line: "zk create /b/c/d x -p --json", out: []string{`{"path":"/b/c/d"}`}},
		{line: "zk create /b/s- -s", out: []string{"/b/s-0000000001"}},
		{line: "zk get /a", out: []string{"hello"}},
		{line: "zk get /a --json", out: []string{`"data":"hello"`, `"version":0`}},
		{line: "zk set /a there --version 0", out: []string{"/a 1 0 5"}},
		{line: "zk set /a there --version 0", code: cli.ExitFailed, errs: "version"},
		{line: "zk stat /a --json", out: []string{`"path":"/a"`, `"version":1`}},
		{line: "zk stat /none", code: cli.ExitFailed, errs: "node does not exist"},
		{line: "zk ls /", out: []string{"a", "b", "cairn", "zookeeper"}},
		{line: "zk ls /b -r --json", out: []string{`{"path":"/b/c/d"}`}},
		{line: "zk rm /b", code: cli.ExitFailed, errs: "has children"},
		{line: "zk rm /b -r"},
		{line: "zk get /b", code: cli.ExitFailed, errs: "node does not exist"},
		{line: "zk get", code: cli.ExitUsage, errs: "usage: cairn zk get PATH"},
	})
}

func TestDump(t *testing.T) {
	t.Parallel()
	s := serveNode(t)
	s.report([]step{{line: "topic create d"}, {line: "produce d a b c"}})
	base := filepath.Join(s.data, "topics", "d-0", "00000000000000000000")
	r := cairn("", "dump", base+".log", "--json")
	if rows := r.rows(t); r.code != cli.ExitOK || len(rows) == 0 || rows[0]["base"] != 0.0 || rows[0]["crc_ok"] != true {
		t.Fatalf("%d %s %s", r.code, r.out, r.errs)
	}
	for _, c := range []struct {
		file string
		code int
		errs string
	}{
		{base + ".index", cli.ExitOK, ""}, {base + ".timeindex", cli.ExitOK, ""}, {base + ".nothing", cli.ExitFailed, "no such file"},
		{filepath.Join(s.data, "box.toml"), cli.ExitUsage, "not a segment file"},
	} {
		if r := cairn("", "dump", c.file); r.code != c.code || !strings.Contains(r.errs, c.errs) {
			t.Errorf("%s: exit %d %s", c.file, r.code, r.errs)
		}
	}
}

func TestExitCodes(t *testing.T) {
	nobody, err := loopback.Address()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		line string
		code int
		errs string
	}{
		{"version", cli.ExitOK, ""},
		{"version --json", cli.ExitOK, ""},
		{"--version", cli.ExitOK, ""},
		{"", cli.ExitOK, ""},
		{"frobnicate", cli.ExitUsage, `unknown command "frobnicate"`},
		{"topic shred", cli.ExitUsage, `unknown command "shred"`},
		{"topic create", cli.ExitUsage, "usage: cairn topic create"},
		{"topic list extra", cli.ExitUsage, "usage: cairn topic list"},
		{"topic list --nonsense", cli.ExitUsage, "--help"},
		{"start --roles kafak", cli.ExitUsage, `did you mean "kafka"?`},
		{"start --config /nowhere/cairn.toml", cli.ExitUsage, "/nowhere/cairn.toml"},
		{"topic list --bootstrap " + nobody, cli.ExitUnready, "cannot reach Kafka at " + nobody},
		{"doctor --http " + nobody + " --bootstrap " + nobody, cli.ExitFailed, "problems found"},
	} {
		r := cairn("", strings.Fields(c.line)...)
		if r.code != c.code || !strings.Contains(r.errs, c.errs) {
			t.Errorf("cairn %s: exit %d, want %d\n%s", c.line, r.code, c.code, r.errs)
		}
		if c.line == "version --json" {
			if rows := r.rows(t); len(rows) != 1 || rows[0]["version"] != cli.Version {
				t.Errorf("%v", rows)
			}
		}
	}
}
