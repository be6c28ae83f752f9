package ensemble

import (
	"math"
	"time"

	"cairn/engine/ensemble/raftlog"
	"cairn/engine/internal/damage"
)

// repairRetryInterval is the pause after a failed attempt, such as on a full device.
const repairRetryInterval = 10 * time.Second

// memoryRepair repairs the log and the snapshots of a running node from its memory, which needs
// neither a quorum nor another node:
//
//  1. A new snapshot is written. It replaces the corrupt ones (raftlog.Log.VerifySnapshot).
//  2. If a segment is corrupt, the entries after that snapshot replace all segments (Log.Rewrite).
type memoryRepair struct {
	*loop
	flushes *flushes

	waiting corruptFiles // found since the attempt under way began
	current corruptFiles // of the attempt under way; empty if there is none
	retryAt time.Duration
}

type corruptFiles struct {
	reports []damage.Report
	inLog   bool // one of them is a segment
}

func (r *memoryRepair) add(reports []damage.Report, inLog bool) {
	r.waiting = corruptFiles{append(r.waiting.reports, reports...), r.waiting.inLog || inLog}
}

// due reports whether an attempt is to begin with a snapshot.
func (r *memoryRepair) due() bool {
	return len(r.waiting.reports) > 0 && len(r.current.reports) == 0 && r.now.Mono >= r.retryAt && r.applied > 0
}

// begin starts an attempt with the snapshot that is being cut.
func (r *memoryRepair) begin() {
	r.current, r.waiting, r.disk.rewriting = r.waiting, corruptFiles{}, r.applied
}

// snapshotWritten continues the attempt.
func (r *memoryRepair) snapshotWritten(id raftlog.SnapshotID, err error) {
	r.disk.rewriting = nothingHeld
	if err != nil || !r.current.inLog {
		r.end(err)
		return
	}
	var entries []raftlog.Entry
	if last, _ := r.disk.LastIndex(); last > id.Index { // memory: it does not fail
		held, err := r.disk.Entries(id.Index+1, last+1, math.MaxUint64)
		if err != nil {
			r.end(err)
			return
		}
		entries = logEntries(held)
	}
	e := r.e
	r.log.Rewrite(id, entries, func(err error) { e.onLoop(func(*owner) { r.end(err) }) })
	r.flushes.unsynced = true
}

func (r *memoryRepair) end(err error) {
	files := r.current
	r.current = corruptFiles{}
	if err != nil {
		r.e.deps.Observer.Log.Error("the repair of the ensemble's files failed and will be retried", "error", err)
		r.retryAt = r.now.Mono + repairRetryInterval
		r.add(files.reports, files.inLog)
		return
	}
	for _, report := range files.reports {
		report.State, report.Detail = damage.Repaired, "rewritten from memory; "+report.Detail
		r.e.report(report)
	}
}
