package connecttest_test

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"cairn/engine/servicekit/outbound/peertest"
	"cairn/engine/services/connect"
)

// aBadRecordIsPassed has a record that always gets a status, or with 0 a reset.
func aBadRecordIsPassed(status int, batch string, values ...string) func(*httpRig) {
	return func(r *httpRig) {
		s := newServer(r.T, func(_ http.ResponseWriter, q *request) int {
			if !slices.Contains(q.values, "bad") {
				return http.StatusOK
			}
			if status == 0 {
				panic(http.ErrAbortHandler)
			}
			return status
		})
		r.produce(values...)
		proxy := peertest.Proxy(r.T, "http", "", "")
		r.c.Create(r.topic, "http-sink", r.settings(s, "batch.max.records", batch, "proxy.url", proxy.URL))
		r.await(func(t *connect.TaskStatus) bool {
			return t.Counters.Records == 2 && int(t.Counters.DeadLetters) == len(values)-2
		})
		if s.want(r.T, "a", "b"); proxy.Tunnels.Load() == 0 {
			r.Error("the sink has not used its proxy")
		}
	}
}

// aLoneRecordBlocksNoOtherURL has a record that turns out to be bad, or else its URL recovers.
func aLoneRecordBlocksNoOtherURL(bad bool) func(*httpRig) {
	return func(r *httpRig) {
		s := newServer(r.T, func(_ http.ResponseWriter, q *request) int {
			if slices.Contains(q.values, "lone") {
				return http.StatusInternalServerError
			}
			return http.StatusOK
		})
		other := &httpRig{r.T, r.c, r.kafka, r.topic + "-other"}
		other.createTopic()
		r.produce("lone")
		r.c.Create(r.topic, "http-sink", r.settings(s, "url", s.URL+"/{topic}", "topics", r.topic+"*"))
		r.await(func(t *connect.TaskStatus) bool { return t.Counters.Retries >= 6 })
		other.produce("a")
		s.want(r.T, "a")
		postponed := func(t *connect.TaskStatus) bool { return strings.Contains(fmt.Sprint(*t), "keeps failing") }
		r.await(postponed)
		want := []string{"a", "b"}
		if !bad {
			want = []string{"a", "lone", "b"}
			s.acceptAll()
		}
		r.produce("b")
		s.want(r.T, want...)
		r.await(func(t *connect.TaskStatus) bool {
			return int(t.Counters.Records) == len(want) && int(t.Counters.DeadLetters) == 3-len(want) && !postponed(t)
		})
	}
}

func aConflictAfterALostResponseKeepsTheKey(r *httpRig) {
	requests := 0
	s := newServer(r.T, func(http.ResponseWriter, *request) int {
		if requests++; requests == 1 {
			panic(http.ErrAbortHandler)
		}
		if requests < 4 {
			return http.StatusConflict
		}
		return http.StatusOK
	})
	r.produce("a", "b")
	r.c.Create(r.topic, "http-sink", r.settings(s, "bad.record.statuses", "409"))
	s.want(r.T, "a", "b")
	s.wantFirstRepeated(r.T)
	r.await(func(t *connect.TaskStatus) bool { return t.Counters.Repeated == 2 })
}

func rejectingEverythingIsAnOutage(r *httpRig) {
	s := newServer(r.T, func(http.ResponseWriter, *request) int { return http.StatusBadRequest })
	r.produce("a", "b", "c")
	r.c.Create(r.topic, "http-sink", r.settings(s))
	r.await(func(t *connect.TaskStatus) bool { return t.Counters.Retries >= 3 })
	s.acceptAll()
	r.await(func(t *connect.TaskStatus) bool { return t.Counters.Records == 3 && t.Counters.DeadLetters == 0 })
}

func bulkErrorsAreNotSilent(r *httpRig) {
	responses := map[string]string{
		"a bad busy": `[{"index":{"status":201}},{"index":{"status":400}},{"index":{"status":429}}]`,
		"bad":        `[{"index":{"status":400}}]`,
		"bad busy":   `[{"index":{"status":400}},{"index":{"status":201}}]`,
		"vague":      `[]`,
	}
	s := newServer(r.T, func(w http.ResponseWriter, q *request) int {
		_, _ = io.WriteString(w, `{"errors":true,"items":`+responses[strings.Join(q.values, " ")]+"}")
		return http.StatusOK
	})
	r.produce("a", "bad", "busy")
	r.c.Create(r.topic, "http-sink", r.settings(s))
	r.await(func(t *connect.TaskStatus) bool { return t.Counters.Records == 2 && t.Counters.DeadLetters == 1 })
	s.want(r.T, "a", "bad", "busy", "bad", "busy", "bad")
	r.produce("vague")
	r.c.Await(1, r.topic, func(s connect.Status) bool { return strings.Contains(fmt.Sprint(s), "offsets 3 to 3 of bulk-0") })
}
