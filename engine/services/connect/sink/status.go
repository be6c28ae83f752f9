package sink

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/base/backoff"
	"cairn/engine/control/doctor"
	"cairn/engine/services/connect/task"
)

const (
	// A topic that the sink should send does not exist. The sink starts reading it when it is
	// created. It is bad after a day. Grade: note or bad.
	codeTopicMissing task.Code = "sink-topic-missing"
	// The sink cannot read a partition of this cluster, usually because it has no leader. It
	// retries. It is bad after an hour. Grade: note or bad.
	codeInputUnavailable task.Code = "sink-input-unavailable"
)

// backlogInterval is how often a sink that is not idle measures its backlog.
const backlogInterval = 2 * time.Second

// status is what a running sink shows to other goroutines.
type status struct {
	busy   atomic.Bool // a delivery is in progress
	active atomic.Bool // a delivery has ended since the last measurement

	mu       sync.Mutex // protects the fields below
	readErr  error
	failing  task.Streak // of readErr
	missing  []string
	noTopics bool
	lost     int64

	postponed []task.Finding
}

func (s *status) change(apply func(*status)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	apply(s)
	s.failing.Observe(s.readErr != nil)
}

// measureBacklog updates the gauges. The backlog ends at the stored positions, so it includes the
// deliveries of the last commitInterval.
func (r *runner) measureBacklog(ctx context.Context) {
	meters := r.env.Meters
	for known := false; ; {
		if r.status.active.Swap(false) || r.status.busy.Load() || !known || meters.BacklogRecords.Load() > 0 {
			backlog, err := r.env.Holder.Backlog(ctx)
			if known = err == nil && !backlog.Partial; err == nil {
				meters.BacklogRecords.Store(backlog.Offsets)
				meters.BacklogBytes.Store(backlog.Bytes)
			}
		}
		if !backoff.Sleep(ctx, backlogInterval) {
			return
		}
	}
}

func (r *runner) report() task.Report {
	report, details := r.target.Report()
	note := func(code task.Code, badAfter time.Duration, format string, args ...any) {
		report.Findings = append(report.Findings, task.Finding{Code: code, BadAfter: badAfter, Text: fmt.Sprintf(format, args...)})
	}
	s := &r.status
	s.mu.Lock()
	defer s.mu.Unlock()
	details["lost_records"] = s.lost
	report.Findings = append(report.Findings, s.postponed...)
	switch {
	case len(s.missing) > 0:
		note(codeTopicMissing, doctor.Deliberate, "waiting for topics that do not exist: %s", strings.Join(s.missing, ", "))
	case s.noTopics:
		note(codeTopicMissing, doctor.Deliberate, "no topic matches the connector's patterns yet")
	}
	if s.failing.Lasts() {
		note(codeInputUnavailable, doctor.Transient, "cannot read from this cluster at the moment: %v", s.readErr)
	}
	return report
}
