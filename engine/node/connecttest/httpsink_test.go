package connecttest_test

import (
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/node/connecttest"
	"cairn/engine/services/connect"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connect/task/tasktest"
	"cairn/engine/services/connectors/httpsink"
)

// request is what the server has seen, with the values of a body in the format lines.
type request struct {
	path, key string
	values    []string
	status    int
}

type server struct {
	*httptest.Server
	mu       sync.Mutex
	requests []request
	respond  func(w http.ResponseWriter, r *request) int // called with mu held
}

func newServer(t *testing.T, respond func(http.ResponseWriter, *request) int) *server {
	s := &server{respond: respond}
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		from, err := io.Reader(r.Body), error(nil)
		if r.Header.Get("Content-Encoding") == "gzip" {
			if from, err = gzip.NewReader(from); err != nil {
				return
			}
		}
		body, err := io.ReadAll(from)
		if err != nil {
			return // the task has stopped
		}
		seen := request{r.URL.Path, r.Header.Get("Idempotency-Key"), strings.Fields(string(body)), http.StatusOK}
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.respond != nil {
			seen.status = s.respond(w, &seen)
		}
		s.requests = append(s.requests, seen)
		w.WriteHeader(seen.status)
		_, _ = io.WriteString(w, "you sent "+r.Header.Get("Authorization")+" to "+r.URL.String())
	}))
	t.Cleanup(s.Close)
	return s
}

func (s *server) seen() []request {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.requests)
}

func (s *server) acceptAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.respond = nil
}

// await waits until the server has accepted n values, and returns them. It ignores a repeated key.
func (s *server) await(t *testing.T, n int) (values []string) {
	t.Helper()
	connecttest.Eventually(t, fmt.Sprintf("the server has accepted %d values", n), func() bool {
		values = nil
		keys := map[string]bool{}
		for _, r := range s.seen() {
			if r.status == http.StatusOK && !keys[r.key] {
				keys[r.key], values = true, append(values, r.values...)
			}
		}
		return len(values) >= n
	})
	return values
}

func (s *server) want(t *testing.T, want ...string) {
	t.Helper()
	if got := s.await(t, len(want)); !slices.Equal(got, want) {
		t.Fatalf("the server has accepted %.300v, want %.300v", fmt.Sprint(got), fmt.Sprint(want))
	}
}

func (s *server) wantFirstRepeated(t *testing.T) {
	t.Helper()
	if seen := s.seen(); !slices.ContainsFunc(seen, func(q request) bool { return q.status == http.StatusOK && q.key == seen[0].key }) {
		t.Errorf("the first request was not repeated with its key: %+v", seen)
	}
}

func refuse(http.ResponseWriter, *request) int { return http.StatusServiceUnavailable }

// httpRig is a subtest's view of the shared node.
type httpRig struct {
	*testing.T
	c     *connecttest.Cluster
	kafka *kgo.Client
	topic string
}

func (r *httpRig) check(_ any, err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *httpRig) createTopic() {
	r.check(kadm.NewClient(r.kafka).CreateTopic(r.Context(), 1, 1, nil, r.topic))
}

func (r *httpRig) produce(values ...string) {
	var all []*kgo.Record
	for _, v := range values {
		all = append(all, &kgo.Record{Topic: r.topic, Value: []byte(v)})
	}
	r.check(nil, r.kafka.ProduceSync(r.Context(), all...).FirstErr())
}

func (r *httpRig) settings(s *server, more ...string) map[string]string {
	settings := map[string]string{"url": s.URL, "topics": r.topic, "format": "lines", "linger.ms": "0", task.DeadLettersSetting: "dead-" + r.topic}
	for pair := range slices.Chunk(more, 2) {
		settings[pair[0]] = pair[1]
	}
	return settings
}

func (r *httpRig) await(done func(*connect.TaskStatus) bool) {
	r.c.Await(1, r.topic, func(s connect.Status) bool { return len(s.Tasks) == 1 && done(&s.Tasks[0]) })
}

func (r *httpRig) awaitOffset(offset int) {
	connecttest.Eventually(r.T, "the position is stored", func() bool {
		offsets, _ := r.c.Runtime(1).Offsets(r.Context(), r.topic)
		return len(offsets) == 1 && string(offsets[0].Offset) == fmt.Sprintf(`{"kafka_offset":%d}`, offset)
	})
}

func TestHTTPSink(t *testing.T) {
	if testing.Short() {
		t.Skip("too slow for -short")
	}
	c := connecttest.Start(t, connecttest.Options{})
	for name, test := range map[string]func(*httpRig){
		"retries": retriesKeepOrderAndKey, "rejections": onlyRejectedRecordsAreDeadLetters, "restart": aNewTaskRepeatsTheSameRequest,
		"losses": lossesAreCounted, "transactions": onlyCommittedRecordsAreSent, "offsets": offsetsCanBeChanged, "partitions": manyPartitionsInOrder,
		"decompressed": oversizedAfterDecompression, "stop-outage": aStopRepeatsNothing(true), "stop-backlog": aStopRepeatsNothing(false),
		"conflict": aConflictAfterALostResponseKeepsTheKey, "outage": rejectingEverythingIsAnOutage, "bulk": bulkErrorsAreNotSilent,
		"url-down": aLoneRecordBlocksNoOtherURL(false), "lone-bad": aLoneRecordBlocksNoOtherURL(true),
		"bad-400": aBadRecordIsPassed(400, "1", "a", "b", "bad"), "bad-409": aBadRecordIsPassed(409, "9", "a", "b", "bad"),
		"bad-500": aBadRecordIsPassed(500, "1", "bad", "bad", "a", "b"), "bad-reset": aBadRecordIsPassed(0, "9", "a", "bad", "b"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &httpRig{t, c, c.Kafka(1), name}
			r.createTopic()
			test(r)
		})
	}
}

func retriesKeepOrderAndKey(r *httpRig) {
	failures := []int{http.StatusTemporaryRedirect, http.StatusUnauthorized, http.StatusTooManyRequests}
	s := newServer(r.T, func(w http.ResponseWriter, _ *request) (status int) {
		if len(failures) == 0 {
			return http.StatusOK
		}
		w.Header().Set("Location", "/elsewhere")
		status, failures = failures[0], failures[1:]
		return status
	})
	r.produce("a", "b", "c")
	r.c.Create(r.topic, "http-sink", r.settings(s, "url", s.URL+"/{topic}/{partition}", "batch.max.records", "2", "compression.type", "gzip"))
	s.want(r.T, "a", "b", "c")
	seen := s.seen()
	for i, q := range seen {
		if q.path != "/retries/0" || (q.key == seen[0].key) != (i < 4) {
			r.Errorf("request %d: %+v", i, q)
		}
	}
}

func onlyRejectedRecordsAreDeadLetters(r *httpRig) {
	s := newServer(r.T, func(_ http.ResponseWriter, q *request) int {
		if slices.Contains(q.values, "bad") {
			return http.StatusUnprocessableEntity
		}
		return http.StatusOK
	})
	r.produce("a", "two\nlines", "b", "bad", "\xff", strings.Repeat("0", 900_000), "c")
	r.c.Create(r.topic, "http-sink", r.settings(s, "url", s.URL+"/{secret}", "url.secret", "s3cret/a b", "username", "u", "password", "s3cret-password"))
	s.want(r.T, "a", "b", "\xff", strings.Repeat("0", 900_000), "c")
	letters := r.c.Consume("dead-"+r.topic, 2)
	if len(letters) != 2 || string(letters[0].Value) != "two\nlines" || string(letters[1].Value) != "bad" {
		r.Fatalf("dead letters: %v", letters)
	}
	if reason := string(letters[1].Headers[1].Value); !strings.HasSuffix(reason, `"you sent Basic [hidden] to /[hidden]"`) || strings.Contains(r.c.Log(), "s3cret") {
		r.Errorf("a secret is visible; the reason is %s", reason)
	}
}

// The second task finds more records, and still repeats the first one's request. Idle, it writes nothing.
func aNewTaskRepeatsTheSameRequest(r *httpRig) {
	s, typ := newServer(r.T, refuse), httpsink.Type()
	r.produce("a", "b")
	first := tasktest.NewEnv(r.T, typ, r.settings(s), r.c.Address(1, "kafka"))
	stop, _ := tasktest.Start(r.T, typ, first)
	connecttest.Eventually(r.T, "a request has failed", func() bool { return len(s.seen()) > 0 })
	state := first.State.(*tasktest.State).TakeOver()
	_ = stop() // it is fenced
	r.produce("c")
	s.acceptAll()
	start := func() func() error {
		env := tasktest.NewEnv(r.T, typ, r.settings(s), r.c.Address(1, "kafka"))
		env.State = state
		stop, _ := tasktest.Start(r.T, typ, env)
		connecttest.Eventually(r.T, "the position is stored", func() bool {
			offsets, _ := typ.Offsets(env.Config, state)
			return string(offsets[0].Offset) == `{"kafka_offset":3}` && len(env.Meters.Topics()) > 0
		})
		return stop
	}
	r.check(nil, start()())
	s.want(r.T, "a", "b", "c")
	s.wantFirstRepeated(r.T)
	commits := state.Commits()
	if r.check(nil, start()()); state.Commits() != commits {
		r.Errorf("an idle task has written %d times", state.Commits()-commits)
	}
}

// The first task stops within a batch: during an outage, or while a request is in progress.
func aStopRepeatsNothing(outage bool) func(*httpRig) {
	return func(r *httpRig) {
		ctx, stop := context.WithCancel(r.Context())
		defer stop()
		requests, typ := 0, httpsink.Type()
		s := newServer(r.T, func(http.ResponseWriter, *request) int {
			if requests++; requests == 2 {
				stop()
			}
			if outage && requests >= 2 {
				return http.StatusServiceUnavailable
			}
			return http.StatusOK
		})
		r.produce("a", "b", "c", "d")
		first := tasktest.NewEnv(r.T, typ, r.settings(s, "format", "raw"), r.c.Address(1, "kafka"))
		if err := typ.Run(ctx, first); !errors.Is(err, context.Canceled) || !outage && len(s.seen()) != 2 {
			r.Fatalf("the task has ended with %v after %+v", err, s.seen())
		}
		s.acceptAll()
		second := tasktest.NewEnv(r.T, typ, r.settings(s, "format", "raw"), r.c.Address(1, "kafka"))
		second.State = first.State.(*tasktest.State).TakeOver()
		stopSecond, _ := tasktest.Start(r.T, typ, second)
		s.want(r.T, "a", "b", "c", "d")
		r.check(nil, stopSecond())
		accepted := slices.DeleteFunc(s.seen(), func(q request) bool { return q.status != http.StatusOK })
		if incidents := tasktest.Incidents(second); len(accepted) != 4 || len(incidents) > 0 {
			r.Errorf("accepted %+v, with the incidents %+v", accepted, incidents)
		}
	}
}

func lossesAreCounted(r *httpRig) {
	s, admin := newServer(r.T, nil), kadm.NewClient(r.kafka)
	r.produce("a")
	r.c.Create(r.topic, "http-sink", r.settings(s))
	r.awaitOffset(1)
	r.check(nil, r.c.Runtime(1).SetTarget(r.Context(), r.topic, connect.Paused))
	r.c.Await(1, r.topic, connecttest.In(connect.Paused))
	r.produce("lost", "lost", "b")
	r.check(admin.DeleteRecords(r.Context(), kadm.Offsets{r.topic: {0: {Topic: r.topic, At: 3}}}))
	r.check(nil, r.c.Runtime(1).SetTarget(r.Context(), r.topic, connect.Running))
	s.want(r.T, "a", "b")
	r.await(func(t *connect.TaskStatus) bool { return t.Counters.Lost == 2 && t.Counters.Records == 2 })

	r.check(admin.DeleteTopic(r.Context(), r.topic))
	connecttest.Eventually(r.T, "the topic is created again", func() bool {
		_, err := admin.CreateTopic(r.Context(), 1, 1, nil, r.topic)
		return err == nil
	})
	r.kafka = r.c.Kafka(1)
	r.produce("a") // the same value at the same offset needs another key
	s.want(r.T, "a", "b", "a")
}

func onlyCommittedRecordsAreSent(r *httpRig) {
	s := newServer(r.T, nil)
	r.produce("before")
	r.c.Create(r.topic, "http-sink", r.settings(s, "start.from", "latest"))
	r.awaitOffset(1)
	r.kafka = r.c.Kafka(1, kgo.TransactionalID(r.topic))
	for _, value := range []string{"a", "aborted", "b"} {
		r.check(nil, r.kafka.BeginTransaction())
		r.produce(value)
		r.check(nil, r.kafka.EndTransaction(r.Context(), value != "aborted"))
	}
	s.want(r.T, "a", "b")
}

func offsetsCanBeChanged(r *httpRig) {
	s, runtime := newServer(r.T, nil), r.c.Runtime(1)
	r.produce("a", "b")
	r.c.Create(r.topic, "http-sink", r.settings(s, "format", "raw"))
	want := []string{"a", "b"}
	for offset, again := range map[int][]string{1: {"b"}, 99: {"a", "b"}} {
		s.want(r.T, want...)
		r.check(nil, runtime.SetTarget(r.Context(), r.topic, connect.Stopped))
		r.c.Await(1, r.topic, func(s connect.Status) bool { return len(s.Tasks) == 0 })
		r.check(nil, runtime.AlterOffsets(r.Context(), r.topic, []task.Offset{{
			Partition: json.RawMessage(`{"kafka_topic":"offsets","kafka_partition":"0"}`), Offset: fmt.Appendf(nil, `{"kafka_offset":%d}`, offset),
		}}))
		r.check(nil, runtime.SetTarget(r.Context(), r.topic, connect.Running))
		want = append(want, again...)
	}
	s.want(r.T, want...)
}

func manyPartitionsInOrder(r *httpRig) {
	const partitions, each = 6, 3000
	s := newServer(r.T, nil)
	r.c.Create(r.topic, "http-sink", r.settings(s, "topics", "partition?,partitions-*"))
	r.check(kadm.NewClient(r.kafka).CreateTopic(r.Context(), partitions, 1, nil, "partitions-later"))
	producer, padding := r.c.Kafka(1, kgo.RecordPartitioner(kgo.ManualPartitioner())), strings.Repeat("x", 100)
	for i := range partitions * each {
		value := fmt.Appendf(nil, "%d:%d:%s", i%partitions, i/partitions, padding)
		producer.Produce(r.Context(), &kgo.Record{Topic: "partitions-later", Partition: int32(i % partitions), Value: value}, nil)
	}
	r.await(func(t *connect.TaskStatus) bool { return t.Counters.Records == partitions*each })
	next := map[string]int{}
	for _, value := range s.await(r.T, partitions*each) {
		parts := strings.Split(value, ":")
		if parts[1] != strconv.Itoa(next[parts[0]]) {
			r.Fatalf("partition %s: got record %s, want %d", parts[0], parts[1], next[parts[0]])
		}
		next[parts[0]]++
	}
}

func oversizedAfterDecompression(r *httpRig) {
	s := newServer(r.T, nil)
	r.kafka = r.c.Kafka(1, kgo.ProducerBatchMaxBytes(8<<20), kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	r.produce("a", strings.Repeat("0", 3<<20), "b")
	r.c.Create(r.topic, "http-sink", r.settings(s))
	s.want(r.T, "a", "b")
	letter := r.c.Consume("dead-"+r.topic, 1)[0]
	if !slices.ContainsFunc(letter.Headers, func(h kgo.RecordHeader) bool { return h.Key == task.HeaderOffset && string(h.Value) == "1" }) {
		r.Errorf("the dead letter does not say where the record is: %q", letter.Headers)
	}
}

// The connector's node, which also leads a partition, stops during an outage of the server.
func TestHTTPSinkFailover(t *testing.T) {
	if testing.Short() {
		t.Skip("too slow for -short")
	}
	c, s := connecttest.Start(t, connecttest.Options{Nodes: 3}), newServer(t, refuse)
	r := &httpRig{t, c, c.Kafka(1, kgo.RecordPartitioner(kgo.RoundRobinPartitioner())), "failover"}
	r.check(kadm.NewClient(r.kafka).CreateTopic(t.Context(), 3, 3, nil, r.topic))
	r.produce("a", "b", "c")
	c.Create(r.topic, "http-sink", r.settings(s))
	connecttest.Eventually(t, "a request has failed", func() bool { return len(s.seen()) > 0 })
	owner := int(c.Await(1, r.topic, connecttest.In(connect.Running)).Tasks[0].Node)
	c.Stop(owner)
	s.acceptAll()
	r.kafka = c.Kafka(owner%3+1, kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	r.produce("d", "e", "f")
	if got := slices.Sorted(slices.Values(s.await(t, 6))); !slices.Equal(got, []string{"a", "b", "c", "d", "e", "f"}) {
		t.Errorf("the server has accepted %v", got)
	}
	s.wantFirstRepeated(t)
}
