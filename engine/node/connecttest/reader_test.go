package connecttest_test

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/node"
	"cairn/engine/node/connecttest"
	"cairn/engine/services/connect"
	"cairn/engine/services/connect/task"
	"cairn/platform/unixsocket"
)

// site is a node. The connectors "sink" and "transform" read its topic "in".
type site struct {
	*connecttest.Cluster
	t *testing.T
	// data is the data directory, and flushed has the input's files that a power cut leaves.
	data, flushed string
	socket        string
	// refusing makes the server fail the requests that it has stored.
	refusing atomic.Bool

	mu sync.Mutex // protects the fields below
	// received has the values that the sink has sent, without those whose key the server had seen.
	received []string
	keys     map[string]bool
}

func newSite(t *testing.T) *site { return newSiteWithHold(t, "true") }

// newSiteWithHold takes the transform's hold.input.
func newSiteWithHold(t *testing.T, hold string) *site {
	if testing.Short() {
		t.Skip("too slow for -short")
	}
	t.Parallel()
	s := &site{t: t, keys: map[string]bool{}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		s.mu.Lock()
		defer s.mu.Unlock()
		if key := r.Header.Get("Idempotency-Key"); !s.keys[key] {
			s.keys[key], s.received = true, append(s.received, string(body))
		}
		if s.refusing.Load() {
			w.WriteHeader(http.StatusGatewayTimeout) // unlike 503, this leaves the outcome unknown
		}
	}))
	t.Cleanup(server.Close)
	s.startEmpty()
	s.createInput()
	s.Create("sink", "http-sink", map[string]string{"url": server.URL, "topics": "in", "format": "raw", "linger.ms": "0"})
	s.Create("transform", "transform", map[string]string{"from": "in", "to": "out", "jq": ".", "hold.input": hold})
	s.produce("1 2")
	s.want("1 2", "1 2")
	return s
}

func (s *site) check(_ any, err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) startEmpty() {
	dir, err := os.MkdirTemp("", "reader") // short enough for a socket
	s.check(nil, err)
	s.t.Cleanup(func() { _ = os.RemoveAll(dir) })
	s.socket = filepath.Join(dir, "socket")
	s.Cluster = connecttest.Start(s.t, connecttest.Options{Configure: func(_ int, cfg *node.Config, deps *node.Deps) {
		s.data = cfg.Data
		deps.Socket = func() (net.Listener, error) { return unixsocket.Listen(s.socket) }
	}})
}

func (s *site) createInput() {
	admin := kadm.NewClient(s.Kafka(1))
	connecttest.Eventually(s.t, "the input is created", func() bool {
		_, err := admin.CreateTopic(s.t.Context(), 1, 1, map[string]*string{"cairn.durability": new("replicated")}, "in")
		return err == nil
	})
}

func (s *site) produce(values string) {
	client := s.Kafka(1)
	defer client.Close()
	for value := range strings.FieldsSeq(values) {
		s.check(nil, client.ProduceSync(s.t.Context(), &kgo.Record{Topic: "in", Value: []byte(value)}).FirstErr())
	}
}

func (s *site) set(state connect.State) {
	for _, name := range []string{"sink", "transform"} {
		s.check(nil, s.Runtime(1).SetTarget(s.t.Context(), name, state))
		s.Await(1, name, connecttest.In(state))
	}
}

// want waits for the last of the given values at each target, and then compares them all.
func (s *site) want(sent, transformed string) {
	s.t.Helper()
	var got, out []string
	connecttest.Eventually(s.t, "the sink has sent "+sent, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		got = slices.Clone(s.received)
		return slices.Contains(got, sent[len(sent)-1:])
	})
	client := s.Kafka(1, kgo.ConsumeTopics("out"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer client.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), connecttest.Timeout)
	defer cancel()
	for ctx.Err() == nil && !slices.Contains(out, transformed[len(transformed)-1:]) {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { out = append(out, string(r.Value)) })
	}
	if strings.Join(got, " ") != sent || strings.Join(out, " ") != transformed {
		s.t.Fatalf("the sink has sent %v, want %s; the transform has written %v, want %s", got, sent, out, transformed)
	}
}

func (s *site) wantIncident(code task.Code, records int64) {
	s.t.Helper()
	for _, name := range []string{"sink", "transform"} {
		s.Await(1, name, func(st connect.Status) bool {
			return slices.ContainsFunc(st.Findings, func(f task.Finding) bool {
				return f.Code == code && f.Records == records
			})
		})
	}
}

// flush makes the input durable, by a clean restart.
func (s *site) flush() {
	s.Stop(1)
	s.flushed = s.t.TempDir()
	s.check(nil, os.CopyFS(s.flushed, os.DirFS(s.inputDir())))
	s.Open(1)
}

// cutPower takes the input back to the last flush, and removes the evidence that more was durable.
func (s *site) cutPower() {
	s.Stop(1)
	for _, name := range []string{"in-0", ".kafka_cleanshutdown", "leader-epoch-checksums", "recovery-point-offset-checkpoint", "replication-offset-checkpoint"} {
		s.check(nil, os.RemoveAll(filepath.Join(s.data, "topics", name)))
	}
	s.check(nil, os.CopyFS(s.inputDir(), os.DirFS(s.flushed)))
	s.Open(1)
}

func (s *site) inputDir() string { return filepath.Join(s.data, "topics", "in-0") }

func (s *site) post(path, contentType string, body []byte) []byte {
	transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return unixsocket.Dial(ctx, s.socket) }}
	defer transport.CloseIdleConnections()
	response, err := (&http.Client{Transport: transport}).Post("http://localhost"+path, contentType, bytes.NewReader(body))
	s.check(nil, err)
	defer response.Body.Close()
	if body, err = io.ReadAll(response.Body); err != nil || response.StatusCode != http.StatusOK {
		s.t.Fatalf("%s: %s (%v)", path, body, err)
	}
	return body
}

func (s *site) backUp() (restore func()) {
	backup := s.post("/api/v1/backup?unencrypted=true", "application/json", []byte("{}"))
	return func() {
		s.Stop(1)
		s.startEmpty()
		s.post("/api/v1/restore", "application/octet-stream", backup)
	}
}

// Each new record at the first lost offset has the value of the lost one, and still needs another key.
func TestTasksContinueWhereALogWasCut(t *testing.T) {
	s := newSite(t)
	s.flush()
	s.refusing.Store(true) // so the sink stores only its plan for the record
	s.produce("3")
	s.want("1 2 3", "1 2 3")
	s.cutPower()
	s.refusing.Store(false)
	s.wantIncident(task.CodeInputTruncated, 1)
	s.produce("3 4")
	s.want("1 2 3 3 4", "1 2 3 3 4")

	s.set(connect.Paused)
	s.cutPower()
	s.produce("3 5 6") // the log grows past the positions
	s.set(connect.Running)
	s.want("1 2 3 3 4 3 5 6", "1 2 3 3 4 3 5 6")
	s.wantIncident(task.CodeInputTruncated, 3)
}

func TestTasksCountDeleteRecordsInAnUnreadTopic(t *testing.T) {
	for _, hold := range []string{"true", "false"} {
		t.Run("hold="+hold, func(t *testing.T) { testDeleteRecordsInAnUnreadTopic(t, newSiteWithHold(t, hold)) })
	}
}

func testDeleteRecordsInAnUnreadTopic(t *testing.T, s *site) {
	s.set(connect.Paused)
	s.check(kadm.NewClient(s.Kafka(1)).DeleteTopic(t.Context(), "in"))
	s.createInput()
	s.produce("3 4 5")
	var offsets kadm.Offsets
	offsets.AddOffset("in", 0, 2, -1)
	s.check(kadm.NewClient(s.Kafka(1)).DeleteRecords(t.Context(), offsets))
	s.set(connect.Running)
	s.want("1 2 5", "1 2 5")
	s.wantIncident(task.CodeInputDeleted, 2)
}

func TestTasksResumeAfterARestore(t *testing.T) {
	s := newSite(t)
	s.flush() // the epochs are higher than the restored ones
	s.produce("3")
	s.want("1 2 3", "1 2 3")
	s.set(connect.Paused)
	s.produce("4")
	restore := s.backUp()
	s.set(connect.Running)
	s.produce("5")
	s.want("1 2 3 4 5", "1 2 3 4 5")
	restore()
	s.produce("5 6")
	s.set(connect.Running)
	s.want("1 2 3 4 5 4 5 6", "1 2 3 4 5 6")
	s.flush()
	s.produce("7")
	s.want("1 2 3 4 5 4 5 6 7", "1 2 3 4 5 6 7")
	s.wantIncident(task.CodeRestoreRepeated, 1)
}

func TestTasksDoNotResumeBeyondTheRestoredEnd(t *testing.T) {
	s := newSite(t)
	s.flush()
	s.produce("3 4")
	s.want("1 2 3 4", "1 2 3 4")
	s.set(connect.Paused)
	s.cutPower()
	s.backUp()()
	s.produce("5 6 7")
	s.set(connect.Running)
	s.want("1 2 3 4 5 6 7", "1 2 3 4 5 6 7")
	s.wantIncident(task.CodeInputTruncated, 2)
}

func TestTasksReadARecreatedTopicFromItsStart(t *testing.T) {
	for _, when := range []string{"no-backup", "before-backup", "after-restore"} {
		t.Run(when, func(t *testing.T) {
			s := newSite(t)
			s.set(connect.Paused)
			if s.produce("3"); when == "after-restore" {
				s.backUp()()
			}
			s.check(kadm.NewClient(s.Kafka(1)).DeleteTopic(t.Context(), "in"))
			s.createInput()
			if s.produce("1 4 5"); when == "before-backup" {
				s.backUp()()
			}
			s.set(connect.Running)
			if s.want("1 2 1 4 5", "1 2 1 4 5"); when == "no-backup" {
				s.wantIncident(task.CodeInputDeleted, 1)
			} else {
				s.wantIncident("input-replaced", 0)
			}
		})
	}
}

func TestDownlinkRefillsATruncatedTopic(t *testing.T) {
	if testing.Short() {
		t.Skip("too slow for -short")
	}
	t.Parallel()
	edge, center := &site{t: t}, &site{t: t}
	for _, s := range []*site{edge, center} {
		s.startEmpty()
		s.createInput()
	}
	set := func(state connect.State) {
		edge.check(nil, edge.Runtime(1).SetTarget(t.Context(), "down", state))
		edge.Await(1, "down", connecttest.In(state))
	}
	want := func(values string) {
		t.Helper()
		var got []string
		for _, r := range edge.Consume("in", len(strings.Fields(values))) {
			got = append(got, string(r.Value))
		}
		if strings.Join(got, " ") != values {
			t.Fatalf("the topic has %v, want %s", got, values)
		}
	}
	codes := func() (list []task.Code) {
		st := edge.Await(1, "down", connecttest.In(connect.Running))
		for _, f := range append(st.Findings, st.Tasks[0].Findings...) {
			list = append(list, f.Code)
		}
		return slices.Compact(list)
	}
	edge.Create("down", "downlink", map[string]string{"bootstrap.servers": center.Address(1, "kafka"), "topics": "in", "linger.ms": "10"})
	center.produce("1 2")
	want("1 2")
	edge.flush()
	center.produce("2")
	want("1 2 2")
	center.produce("3")
	want("1 2 2 3")
	if got := codes(); len(got) > 0 {
		t.Errorf("after a clean restart, the findings are %v", got)
	}
	edge.cutPower()
	want("1 2 2 3")

	center.produce("4")
	want("1 2 2 3 4")
	set(connect.Paused)
	edge.cutPower()
	edge.produce("2 a b c") // another producer takes the lost offsets
	center.produce("5")
	set(connect.Running)
	want("1 2 2 a b c 2 3 4 5")
	if got := codes(); !slices.Equal(got, []task.Code{"link-target-refilled"}) {
		t.Errorf("the findings are %v", got)
	}
}
