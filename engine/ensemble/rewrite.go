package ensemble

import (
	"math"
	"time"

	"cairn/engine/ensemble/raftlog"
	"cairn/engine/storage/damage"
)

// repairRetryInterval is the delay after a failed repair, for example on a full disk.
const repairRetryInterval = 10 * time.Second

// memoryRepair repairs the corrupt log segments and snapshots of a running node from the state in
// its memory. This needs neither a quorum nor another node:
//
//  1. A new snapshot is written, which replaces the corrupt snapshots (raftlog.Log.VerifySnapshot).
//  2. If a segment is corrupt, all segments are replaced by the in-memory entries that follow the
//     new snapshot (raftlog.Log.Rewrite).
type memoryRepair struct {
	*loop
	flushes *flushes

	waiting corruptFiles // corrupt files found since the current attempt began
	current corruptFiles // files being repaired; empty if no attempt is in progress
	retryAt time.Duration
}

type corruptFiles struct {
	reports []damage.Report
	inLog   bool // at least one of the files is a log segment
}

func (r *memoryRepair) add(reports []damage.Report, inLog bool) {
	r.waiting = corruptFiles{append(r.waiting.reports, reports...), r.waiting.inLog || inLog}
}

// due reports whether an attempt to repair corrupt files should start. If so, the caller must take
// a new snapshot, which is the first step of the repair.
func (r *memoryRepair) due() bool {
	return len(r.waiting.reports) > 0 && len(r.current.reports) == 0 && r.now.Mono >= r.retryAt && r.applied > 0
}

// begin starts an attempt to repair the corrupt files found so far. The caller is about to write
// the snapshot that the repair needs.
func (r *memoryRepair) begin() {
	r.current, r.waiting, r.disk.rewriting = r.waiting, corruptFiles{}, r.applied
}

// snapshotWritten continues the repair of corrupt files once the new snapshot is written or has
// failed. If a log segment is corrupt, it rewrites the log from the entries in memory.
func (r *memoryRepair) snapshotWritten(id raftlog.SnapshotID, err error) {
	r.disk.rewriting = nothingHeld
	if err != nil || !r.current.inLog {
		r.end(err)
		return
	}
	var entries []raftlog.Entry
	if last, _ := r.disk.LastIndex(); last > id.Index { // in-memory storage cannot fail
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
		r.e.deps.Observer.Log.Error("the repair of the raft log and its snapshots failed and will be retried", "error", err)
		r.retryAt = r.now.Mono + repairRetryInterval
		r.add(files.reports, files.inLog)
		return
	}
	for _, report := range files.reports {
		report.State, report.Detail = damage.Repaired, "rewritten from memory; "+report.Detail
		r.e.report(report)
	}
}
