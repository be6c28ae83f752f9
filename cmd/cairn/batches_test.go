package main

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli"
	"cairn/engine/node/nodetest"
	"cairn/platform/vfs"
)

// flushCounter counts the flushes of files and directories.
type flushCounter struct {
	vfs.FS
	flushes *atomic.Int64
}

type countedFile struct {
	vfs.File
	flushes *atomic.Int64
}

func (c flushCounter) Open(name string, mode vfs.Mode) (vfs.File, error) {
	f, err := c.FS.Open(name, mode)
	if err != nil {
		return nil, err
	}
	return countedFile{f, c.flushes}, nil
}

func (c flushCounter) SyncDir(dir string) error {
	c.flushes.Add(1)
	return c.FS.SyncDir(dir)
}

func (f countedFile) Sync() error {
	f.flushes.Add(1)
	return f.File.Sync()
}

// countedNode is a node whose flushes are counted.
type countedNode struct {
	*testNode
	flushes *atomic.Int64
}

var withAuthorizer = map[string]string{"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}

func serveCounted(t *testing.T, settings ...map[string]string) countedNode {
	counter := flushCounter{vfs.OS(), new(atomic.Int64)}
	return countedNode{serveOn(t, counter, settings...), counter.flushes}
}

// within fails the test if work needs more than the given flushes, and returns their number.
func (s countedNode) within(flushesMax int64, what string, work func()) int64 {
	s.t.Helper()
	before := s.flushes.Load()
	work()
	flushes := s.flushes.Load() - before
	if s.t.Logf("%s: %d flushes", what, flushes); flushes > flushesMax {
		s.t.Errorf("%s needs %d flushes, want at most %d", what, flushes, flushesMax)
	}
	return flushes
}

func (s countedNode) request(method, path, body string) string {
	s.t.Helper()
	req, _ := http.NewRequestWithContext(s.t.Context(), method, "http://"+s.at["http"].String()+path, strings.NewReader(body))
	req.Header.Set("Content-Type", "application/json")
	if strings.Contains(path, "/import") {
		req.Header.Set("Content-Type", "application/x-ndjson")
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		s.t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode >= 300 {
		s.t.Fatalf("%s %s: status %d, %v: %.500s", method, path, resp.StatusCode, err, text)
	}
	return string(text)
}

// succeeds fails the test unless a command has succeeded and printed the text.
func (r result) succeeds(t *testing.T, text string) result {
	t.Helper()
	if r.code != cli.ExitOK || !strings.Contains(r.out+r.errs, text) {
		t.Fatalf("%.100s: exit code %d, want %q in:\n%.1000s%.1000s", r.line, r.code, text, r.out, r.errs)
	}
	return r
}

// numbered repeats a text, with the numbers from 0 in place of #.
func numbered(count int, text string) string {
	var all strings.Builder
	for i := range count {
		all.WriteString(strings.ReplaceAll(text, "#", fmt.Sprint(i)))
	}
	return all.String()
}

func TestHTTPBatchIsOneRequestForAllPartitions(t *testing.T) {
	t.Parallel()
	s := serveCounted(t)
	s.do("", "topic create wide --partitions 24").succeeds(t, "")
	batch := `{"records":[` + numbered(499, `{"key":{"text":"#"},"value":{"text":"v"}},`) + `{"value":{"text":"v"}}]}`
	s.request("POST", "/api/v1/topics/wide/records", batch)
	eventuallyCounted := func() bool {
		return strings.Contains(s.request("GET", "/metrics", ""), `cairn_kafka_requests_total{api="Produce"} `)
	}
	nodetest.Eventually(t, "the request is counted", eventuallyCounted)
	if want := "cairn_kafka_requests_total{api=\"Produce\"} 1\n"; !strings.Contains(s.request("GET", "/metrics", ""), want) {
		t.Errorf("the metrics lack %q", want)
	}
}

func TestRecursiveZnodeCommandsShareFlushes(t *testing.T) {
	t.Parallel()
	s := serveCounted(t)
	subtree := `{"path":"/"}` + "\n" + numbered(1000, `{"path":"/#"}`+"\n"+`{"path":"/#/a"}`+"\n"+`{"path":"/#/a/x"}`+"\n"+`{"path":"/#/b"}`+"\n"+`{"path":"/#/c"}`+"\n")
	s.request("POST", "/api/v1/znodes/import?path=/route", subtree)
	s.request("POST", "/api/v1/znodes/import?path=/command", subtree)
	listed := strings.Fields(s.do("", "zk ls -r /command").succeeds(t, "/command/7/a\n/command/7/a/x\n").out)
	if slices.Sort(listed); len(listed) != 5000 || len(slices.Compact(listed)) != 5000 {
		t.Errorf("listed %d znodes, want 5000 distinct ones", len(listed))
	}
	s.within(500, "zk set-acl -r", func() { s.do("", "zk set-acl -r /command world:anyone:cdra").succeeds(t, "5001 znodes") })
	s.do("", "zk get-acl /command/999/a/x").succeeds(t, "cdra")
	s.within(500, "an import of ACLs", func() {
		withACLs := strings.ReplaceAll(subtree, `"}`, `","acl":[{"scheme":"world","id":"anyone","permissions":["read","write","delete"]}]}`)
		s.request("POST", "/api/v1/znodes/import?path=/route&existing=overwrite&acls=true", withACLs)
	})
	s.do("", "zk get-acl /route/999/c").succeeds(t, " drw ")
	route := s.within(20, "the route", func() { s.request("DELETE", "/api/v1/znodes?path=/route&recursive=true", "") })
	s.within(2*route, "zk rm -r", func() { s.do("", "zk rm -r /command").succeeds(t, "") })
	if left := s.do("", "zk ls /").out; strings.Contains(left, "route") || strings.Contains(left, "command") {
		t.Errorf("the root has %s", left)
	}
}

func TestRecursiveZnodeCommandsStopAtAProtectedZnode(t *testing.T) {
	t.Parallel()
	s := serveCounted(t)
	s.request("POST", "/api/v1/znodes/import?path=/a", `{"path":"/"}`+"\n"+numbered(9, `{"path":"/#"}`+"\n"+`{"path":"/#/x"}`+"\n"))
	order := strings.Fields(s.do("", "zk ls /a").out)
	protected := "/a/" + order[4]
	s.do("", "zk set-acl "+protected+" world:anyone:r").succeeds(t, "")
	s.report([]step{
		{line: "zk set-acl -r /a world:anyone:a", code: cli.ExitFailed, errs: "at " + protected + ": "},
		{line: "zk get-acl /a", out: []string{"cdrwa"}},
	})
	for _, name := range order {
		s.do("", "zk set-acl /a/"+name+" world:anyone:cdrwa") // fails for the protected one
		s.do("", "zk set-acl /a/"+name+"/x world:anyone:cdrwa").succeeds(t, "")
	}
	s.report([]step{{line: "zk rm -r /a", code: cli.ExitFailed, errs: zk.ErrNoAuth.Error()}})
	if left := strings.Fields(s.do("", "zk ls /a").out); !slices.Equal(slices.Sorted(slices.Values(left)), slices.Sorted(slices.Values(order[4:]))) {
		t.Errorf("%v are left of %v", left, order)
	}
}

func TestACLCommandsShareFlushes(t *testing.T) {
	s := serveCounted(t, withAuthorizer)
	t.Setenv("CAIRN_DATA", s.data)
	run := func(flushesMax int64, line, flags, want string) {
		s.within(flushesMax, line, func() { cairn("", strings.Fields(line+flags)...).succeeds(t, want) })
	}
	topics := numbered(1500, " --topic "+strings.Repeat("t", 200)+"#") // more than a small node takes in one request
	run(20, "acl allow anna read write", topics, "Created 3000 ACLs.")
	run(20, "acl remove anna read", topics+topics, "Removed 1500 ACLs.")
	run(20, "acl remove anna", topics, "Removed 1500 ACLs.")
	filters := numbered(45, " --mqtt plant/#")
	run(5, "acl allow anna all", filters+" --mqtt kept", "Created 92 MQTT ACLs.")
	run(5, "acl remove anna write", filters, "Removed 45 MQTT ACLs.")
	run(5, "acl remove anna", filters+numbered(300, " --mqtt plant/#"), "Removed 45 MQTT ACLs.")
	run(5, "acl remove anna", " --all-mqtt", "Removed 2 MQTT ACLs.")
}

func TestApplySharesFlushes(t *testing.T) {
	s := serveCounted(t, withAuthorizer)
	t.Setenv("CAIRN_DATA", s.data)
	file := filepath.Join(t.TempDir(), "site.toml")
	apply := func(flushesMax int64, what, text string, flags ...string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		s.within(flushesMax, what, func() { cairn("", append([]string{"apply", file}, flags...)...).succeeds(t, "") })
		cairn("", "diff", file, "--json").succeeds(t, `"changes":[]`)
	}
	acls := numbered(1000, "[[acl]]\nprincipal = 'anna'\noperations = 'read'\ntopic = 't#'\n")
	apply(30, "1,000 topics and 1,000 ACLs", numbered(1000, "[topic.t#]\n")+acls)
	others := numbered(1000, "[[quota]]\nuser = 'u#'\nproducer_byte_rate = 1000\n[[mqtt_acl]]\nuser = 'u#'\noperations = 'read'\nfilter = 'a'\n")
	topics := numbered(300, "[topic.t#]\npartitions = 2\n'max.message.bytes' = 2000000\n")
	losses := strings.Fields(numbered(300, " --allow-loss topic/t#"))
	apply(40, "updates, removals of ACLs, and other kinds", topics+others, losses...)
	apply(30, "removals of other kinds", topics)
	apply(100, "deletions of topics", numbered(300, "[topic.t#]\nabsent = true\n"), losses...)
}

func TestRestoreSharesFlushes(t *testing.T) {
	from, to := serveNode(t), serveCounted(t)
	from.do("", "topic create --config retention.ms=99999999"+numbered(300, " t#")).succeeds(t, "")
	client, err := kgo.NewClient(kgo.SeedBrokers(from.at["kafka"].String()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for i := range 200 {
		offsets := kadm.Offsets{}
		offsets.Add(kadm.Offset{Topic: fmt.Sprint("t", i), LeaderEpoch: -1})
		if err := kadm.NewClient(client).CommitAllOffsets(t.Context(), fmt.Sprint("g", i), offsets); err != nil {
			t.Fatal(err)
		}
	}
	file := filepath.Join(t.TempDir(), "backup")
	t.Setenv("CAIRN_DATA", from.data)
	cairn("", "backup", "--no-encryption", "--to", file).succeeds(t, "")
	t.Setenv("CAIRN_DATA", to.data)
	to.within(200, "300 topics and 200 groups", func() { cairn("", "restore", "--from", file).succeeds(t, "") })
	to.do("", "topic describe t299").succeeds(t, "retention.ms")
	if groups := to.do("", "group list --json").rows(t); len(groups) != 200 {
		t.Errorf("restored %d groups, want 200", len(groups))
	}
}

// The commands ask about 100 topics at a time, and each result must still reach its own topic.
func TestTopicCommandsKeepManyTopicsApart(t *testing.T) {
	s, names := serveNode(t), numbered(120, " t#")
	if r := s.do("", "topic create"+names).succeeds(t, ""); strings.Count(r.out, "Retention: 7 days.") != 120 {
		t.Errorf("not every topic has its retention:\n%.1000s", r.out)
	}
	s.do("", "topic alter t99 --config retention.ms=30d").succeeds(t, "")
	s.do("", "produce t99 a b").succeeds(t, "")
	s.do("", "produce t110 a b c").succeeds(t, "")
	all := s.do("", "topic describe"+names).succeeds(t, "")
	for _, name := range []string{"t0", "t99", "t110"} {
		all.succeeds(t, s.do("", "topic describe "+name).succeeds(t, "").out)
	}
	deleted := s.do("", "topic delete"+names)
	deleted.succeeds(t, "t99: deletes all records: up to 2 records").succeeds(t, "t110: deletes all records: up to 3 records")
}
