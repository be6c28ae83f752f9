package backups

import (
	"fmt"
	"time"

	"cairn/engine/internal/control/backup"
	"cairn/engine/internal/plural"
	"cairn/engine/internal/services/connect/task"
)

const (
	// The last attempt at a scheduled backup has failed, and the connector retries. This is a note for
	// the first minute.
	codeFailed task.Code = "backup-failed"
	// No scheduled backup has completed for two intervals and five minutes.
	codeOverdue task.Code = "backup-overdue"
	// Records were deleted before a scheduled backup could copy them. Shorten the interval, or lengthen
	// the retention.
	codeMissed task.Code = "backup-missed-records"
	// The target no longer matched the previous backup, so the connector has begun a new series.
	codeDiverged task.Code = "backup-target-changed"
	// Old runs could not be deleted from the backup directory.
	codePruneFailed task.Code = "backup-prune-failed"
)

const (
	// failureGrace and overdueGrace outlast the restart of a node.
	failureGrace = time.Minute
	overdueGrace = 5 * time.Minute
	// divergedShown is how long a changed target is reported.
	divergedShown = 7 * 24 * time.Hour
	// retryDelayMax is long, because each attempt may repeat an upload.
	retryDelayMax = 15 * time.Minute
	// An attempt is wasteful if it fails after wastefulBytesMin, and less than half of that is progress.
	// After wastefulTolerated such attempts, each one quadruples the delay, up to wastefulDelayMax.
	wastefulBytesMin  = 1 << 20
	wastefulTolerated = 2
	wastefulDelayMax  = 24 * time.Hour
)

// history is the durable part of the status.
type history struct {
	// Scope identifies the cluster, the target and the recipients of the series, which began at Began.
	Scope string    `json:"scope"`
	Began time.Time `json:"began"`
	// Diverged says why the previous series could not continue.
	Diverged string            `json:"diverged,omitempty"`
	Last     *backup.Increment `json:"last,omitempty"`
}

// status is what the schedule and the report are derived from.
type status struct {
	history
	target   string
	interval time.Duration

	running  bool
	uploaded int64 // by the current attempt
	// failure is the error of the last attempt. failingFor is the time between the first and the last
	// of the consecutive failures.
	failure      error
	failures     int
	failingFor   time.Duration
	pruneFailure error
	// wasteful counts the wasteful attempts since the last progress.
	wasteful int
}

// countWaste takes the bytes by which the last attempt has advanced the saved positions.
func (s *status) countWaste(progress int64) {
	if s.failure == nil || progress > s.uploaded/2 {
		s.wasteful = 0
	} else if s.uploaded >= wastefulBytesMin {
		s.wasteful++
	}
}

// throttled reports whether the next attempt is postponed to save traffic.
func (s *status) throttled() bool {
	return !s.running && s.wasteful > wastefulTolerated && s.uploaded >= wastefulBytesMin
}

// delay returns the time until the next attempt. After the clock was set back, a run is due at once.
func (s *status) delay(now time.Time) time.Duration {
	switch {
	case s.throttled():
		return min(time.Minute<<min(2*(s.wasteful-wastefulTolerated-1), 20), wastefulDelayMax)
	case s.failures > 0:
		return min(time.Second<<min(s.failures-1, 20), s.interval, retryDelayMax)
	case s.Last == nil || s.Last.Time.After(now):
		return 0
	}
	return max(s.interval-now.Sub(s.Last.Time), 0)
}

// pruneDue takes the run after which the task last pruned, or 0. To free a full disk, pruning is also
// due after a failure, and when the task starts, perhaps with a lower keep.runs.
func (s *status) pruneDue(keep, pruned int64) bool {
	if s.Last == nil || s.Last.Number == pruned {
		return false
	}
	return pruned == 0 || s.failures > 0 || s.Last.Number-pruned >= keep/prunesPerCycle
}

func (s *status) report(now time.Time) task.Report {
	details := map[string]any{"target": s.target, "running": s.running}
	summary := "no backup yet"
	if l := s.Last; l != nil {
		age := max(now.Sub(l.Time), 0).Round(time.Second)
		summary = fmt.Sprintf("run %d of series %s is %v old, and added %s", l.Number, l.Series, age, plural.Count(l.Bytes, "byte"))
		details["series"], details["last_run"], details["last_time"] = l.Series, l.Number, l.Time
		details["last_bytes"], details["age_seconds"] = l.Bytes, int64(age.Seconds())
	}
	if s.running {
		summary += "; the current run has uploaded " + plural.Count(s.uploaded, "byte")
	}
	return task.Report{Summary: summary, Details: details, Findings: s.findings(now)}
}

func (s *status) findings(now time.Time) (all []task.Finding) {
	add := func(code task.Code, bad bool, format string, args ...any) {
		all = append(all, task.Finding{Code: code, Bad: bad, Text: fmt.Sprintf(format, args...)})
	}
	if s.throttled() {
		add(codeFailed, s.failingFor >= failureGrace, "the backup to %s has failed: %v; %d attempts have uploaded data that must be sent again, "+
			"so the retry waits %v to save traffic; `cairn connect restart` retries at once", s.target, s.failure, s.wasteful, s.delay(now))
	} else if s.failure != nil {
		add(codeFailed, s.failingFor >= failureGrace, "the backup to %s has failed, and is retried: %v", s.target, s.failure)
	}
	since := s.Began
	if s.Last != nil {
		since = s.Last.Time
	}
	if !since.IsZero() && now.Sub(since) > 2*s.interval+overdueGrace {
		add(codeOverdue, true, "no backup to %s has completed since %s, although the interval is %v; check the target and the speed of the link",
			s.target, since.UTC().Format(time.RFC3339), s.interval)
	}
	if l := s.Last; l != nil && l.Missed > 0 {
		add(codeMissed, false, "no backup has up to %s of %s, deleted before run %d; shorten the interval, or lengthen the retention",
			plural.Count(l.Missed, "record"), l.MissedIn, l.Number)
	}
	if s.Diverged != "" && now.Sub(s.Began) < divergedShown {
		add(codeDiverged, false, "%s; a new series has begun with a full copy; check the earlier ones with `cairn backup verify`", s.Diverged)
	}
	if s.pruneFailure != nil {
		add(codePruneFailed, true, "cannot delete old runs from %s: %v", s.target, s.pruneFailure)
	}
	return all
}
