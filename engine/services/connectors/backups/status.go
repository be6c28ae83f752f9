package backups

import (
	"fmt"
	"slices"
	"time"

	"cairn/engine/base/plural"
	"cairn/engine/control/backup"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/task"
)

const (
	// The last attempt at a scheduled backup has failed, and the connector retries. This is bad
	// after a minute. Grade: note or bad.
	codeFailed task.Code = "backup-failed"
	// No scheduled backup has completed for two intervals and five minutes, or the connector has
	// been paused for two intervals and a minute. Grade: bad.
	codeOverdue task.Code = "backup-overdue"
	// A request to the backup's target has made almost no progress for a minute. Grade: bad.
	codeStalled task.Code = "backup-stalled"
	// The backup has used up `max.bytes.per.month`, and waits for the next month or a higher limit.
	// Grade: bad.
	codeMonthLimit task.Code = "backup-month-limit"
	// The last run lacks the new records of partitions without a leader. This is bad once runs have
	// been incomplete for a minute. Grade: note or bad.
	codeIncomplete task.Code = "backup-incomplete"
	// Retention has deleted records before a scheduled backup could copy them. This is bad if the run
	// was late, as after an outage. Otherwise the topic keeps less than an interval's records: shorten
	// the interval, or lengthen the retention. Grade: note or bad.
	codeMissed task.Code = "backup-missed-records"
	// Objects of earlier backups are missing or archived at the target, so the connector has begun
	// a new series. This is only a note if the target is a directory whose disk was swapped or
	// emptied. Grade: note or bad.
	codeDiverged task.Code = "backup-target-changed"
	// The newest run cannot be restored, although its series was just started to replace a damaged
	// series. The connector makes the next full copy when this series is a day old. Grade: bad.
	codeDamaged task.Code = "backup-damaged"
	// The connector could not confirm that a restore would find and read the newest run. If the
	// access key lacks the permission to read or list, this is a note for a day. It is bad if the
	// target does not list the run, or if the check fails twice. Grade: note or bad.
	codeUnconfirmed task.Code = "backup-unconfirmed"
	// The runs are not signed, because the connector has no `signing.key`. A restore cannot detect a
	// forged run. Grade: note.
	codeUnsigned task.Code = "backup-unsigned"
	// Old runs could not be deleted from the backup directory. Grade: bad.
	codePruneFailed task.Code = "backup-prune-failed"
)

// missingFrom is the task.Incident.Location of all incidents. The cluster itself has lost nothing.
const missingFrom = "from the backups"

const newSeriesAdvice = "; a new series has begun with a full copy; check the earlier ones with `cairn backup verify`"

const (
	// failureGrace and overdueGrace outlast the restart of a node.
	failureGrace = time.Minute
	overdueGrace = 5 * time.Minute
	// incompleteDelayMin is the least time from an incomplete run to the next. The time grows with
	// the outage, so that these runs do not displace many others from keep.runs.
	incompleteDelayMin = 30 * time.Second
	// A run is late after a tenth of the interval, but at least after lateMin.
	lateMin = 2 * time.Second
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
	// Diverged says why a directory's previous series could not continue. Repair means that the
	// previous series was damaged.
	Diverged string            `json:"diverged,omitempty"`
	Repair   bool              `json:"repair,omitempty"`
	Last     *backup.Increment `json:"last,omitempty"`
	// IncompleteSince is the time of the first of the incomplete runs that end with Last.
	IncompleteSince time.Time `json:"incomplete_since,omitzero"`
	Doubts          doubts    `json:"doubts,omitzero"`
}

// complete records a run.
func (h *history) complete(run *backup.Increment) {
	if run.Behind == 0 {
		h.IncompleteSince = time.Time{}
	} else if h.IncompleteSince.IsZero() {
		h.IncompleteSince = run.Time
	}
	h.Last = run
}

// incompleteFor returns the time from the first to the last of the incomplete runs.
func (h *history) incompleteFor() time.Duration { return h.Last.Time.Sub(h.IncompleteSince).Abs() }

// status is what the schedule and the report are derived from.
type status struct {
	history
	target   string
	interval time.Duration
	unsigned bool

	running  bool
	uploaded int64 // by the current attempt
	// stalled is how long the current request has made almost no progress.
	stalled time.Duration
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

// deadline returns the time after which the next run is late. The first run has none, because the
// oldest records expire during any long copy.
func (s *status) deadline() time.Time {
	switch {
	case s.Last == nil:
		return time.Time{}
	case s.Last.Behind > 0:
		return s.IncompleteSince
	}
	return s.Last.Time.Add(s.interval + max(s.interval/10, lateMin))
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
	case s.Last.Behind > 0:
		return max(min(max(s.incompleteFor(), incompleteDelayMin), s.interval)-now.Sub(s.Last.Time), 0)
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

func (s *status) report(now time.Time, m month) task.Report {
	details := map[string]any{"target": s.target, "running": s.running, "month_bytes": m.bytes}
	summary := "no backup yet"
	if l := s.Last; l != nil {
		age := max(now.Sub(l.Time), 0).Round(time.Second)
		summary = fmt.Sprintf("run %d of series %s is %v old, and added %s", l.Number, l.Series, age, plural.Count(l.Bytes, "byte"))
		details["series"], details["last_run"], details["last_time"] = l.Series, l.Number, l.Time
		details["last_bytes"], details["age_seconds"] = l.Bytes, int64(age.Seconds())
	}
	if s.Doubts.Denied != "" {
		summary += "; unconfirmed, because the key may not " + s.Doubts.Denied
	}
	if s.running {
		summary += "; the current run has uploaded " + plural.Count(s.uploaded, "byte")
	}
	findings := slices.Concat(s.findings(now), s.Doubts.findings(s.target, now), m.findings())
	if s.unsigned {
		findings = append(findings, task.Finding{Code: codeUnsigned, Text: "the runs are not signed with a secret, so a restore cannot detect a forged one; " +
			"set signing.key to the secret signing key from `cairn backup keygen`, or to a random text of which you keep a copy"})
	}
	return task.Report{Summary: summary, Details: details, Findings: findings}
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
	if s.stalled >= failureGrace {
		add(codeStalled, true, "a request to %s has made almost no progress for %v; check the target, and whether the link drops large packets",
			s.target, s.stalled)
	}
	if l := s.Last; l != nil && l.Behind > 0 {
		add(codeIncomplete, s.incompleteFor() >= failureGrace, "run %d lacks the new records of %s without a leader, in %s; "+
			"bring back the replicas, or delete the topic", l.Number, plural.Count(l.Behind, "partition"), l.BehindIn)
	}
	if l := s.Last; l != nil && l.Missed > 0 {
		add(codeMissed, false, "no backup has up to %s of %s, deleted before run %d; to back up every record, shorten the interval or lengthen the retention",
			plural.Count(l.Missed, "record"), l.MissedIn, l.Number)
	}
	if s.Diverged != "" && now.Sub(s.Began) < divergedShown {
		add(codeDiverged, false, "%s", s.Diverged+newSeriesAdvice)
	}
	if s.pruneFailure != nil {
		add(codePruneFailed, true, "cannot delete old runs from %s: %v", s.target, s.pruneFailure)
	}
	return all
}

// paused reports a pause that has skipped two runs.
func paused(c settings.Config, pause time.Duration) []task.Finding {
	interval := c.Duration(intervalSetting)
	if pause <= 2*interval+failureGrace {
		return nil
	}
	return []task.Finding{{Code: codeOverdue, Bad: true, Text: fmt.Sprintf(
		"it has made no backup for at least %v, although the interval is %v; resume the connector", pause.Truncate(time.Minute), interval)}}
}
