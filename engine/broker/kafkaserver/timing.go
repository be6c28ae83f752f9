package kafkaserver

import (
	"time"

	"cairn/platform/observe"
)

// stage is a phase of request processing. The names follow Kafka's RequestMetrics, without
// "TimeMs", where Kafka has an equivalent.
type stage int

const (
	stageMemory        stage = iota // waiting for memory before the request is read
	stageRequestQueue               // waiting for the partition's goroutine, or for memory for a large response
	stageLocal                      // writing and flushing locally; for Fetch, reading
	stageRemote                     // waiting for followers; for Fetch, waiting for records
	stageResponseQueue              // waiting for earlier responses to be sent
	stageResponseSend               // encoding the response and writing it to the socket
	stages
)

var stageNames = [stages]string{"memory", "request_queue", "local", "remote", "response_queue", "response_send"}

// moments holds the monotonic times at which a request finished each stage of processing.
// observe.Spent turns them into durations.
type moments struct {
	waited                      time.Duration // time spent waiting for memory before the request was read
	taken, kept, ready, sending time.Duration
}

// of sets the times at which a Produce request finished each stage of processing, from the times of
// its per-partition appends. The request has finished a stage when its slowest append has.
func (m *moments) of(appends []*produceAppend) {
	for _, a := range appends {
		m.taken, m.kept, m.ready = max(m.taken, a.Taken), max(m.kept, a.Kept), max(m.ready, a.Responded)
	}
}

// spent returns the duration of each stage of a request, given the time at which the request
// finished.
func (r *request) spent(now time.Duration) (all [stages]time.Duration) {
	m := &r.moments
	all[stageMemory] = m.waited
	observe.Spent(all[stageRequestQueue:], r.arrived, m.taken, m.kept, m.ready, m.sending, now)
	return all
}

// measureStages registers an API's per-stage histograms.
func (a *apiMetrics) measureStages(m *observe.Metrics, api string) {
	a.stages = new([stages]*observe.Histogram)
	for i := range a.stages {
		a.stages[i] = m.Histogram("cairn_kafka_request_stage_seconds", "api", api, "stage", stageNames[i])
	}
}

// timed records the latency of a finished request, and logs the request if it was slow.
func (r *request) timed(now time.Duration) {
	m := &r.api.metrics
	m.seconds.Observe((now - r.arrived).Seconds())
	m.count.Inc()
	slow := &r.conn.server.slow
	if m.stages == nil && slow.Threshold == 0 {
		return
	}
	spent := r.spent(now)
	if m.stages != nil {
		for i, h := range m.stages {
			h.Observe(spent[i].Seconds())
		}
	}
	took := spent[stageMemory] + now - r.arrived
	if r.api.waits {
		took -= spent[stageRemote] // the client asked for this wait
	}
	slow.Note(now, took, func() []any {
		args := []any{"request", r.api.name, "client", r.conn.net.RemoteAddr(), "client_id", *shown(r.clientID)}
		for i, d := range spent {
			if d > 0 {
				args = append(args, stageNames[i], d)
			}
		}
		return args
	})
}
