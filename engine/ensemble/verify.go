package ensemble

import (
	"slices"
	"sync"

	"cairn/engine/ensemble/membership"
	"cairn/engine/ensemble/raftlog"
	"cairn/engine/storage/damage"
	"cairn/engine/storage/quarantine"
	"cairn/engine/storage/smallfile"
)

// verifier is the state shared by the background jobs that verify the ensemble's files.
type verifier struct {
	files   *smallfile.Dir // the small files in the ensemble's directory
	history damage.History // corruption found in the log and the snapshots

	mu     sync.Mutex // held during a verification, so that Close can wait for it
	closed bool
}

// Verify reads the ensemble's files from the device once, and starts repairing the corrupt files.
// It does not block: the work runs in a background job. That job first calls the function given as
// the first argument, so that the caller can verify its own files too. None of this work runs after
// Close. The done callback is called once, on any goroutine.
func (e *Ensemble) Verify(also func() damage.Result, done func(damage.Result)) {
	var total damage.Result
	e.deps.Runtime.Spawn("verify", func() {
		e.verifier.run(func() {
			for _, r := range []damage.Result{also(), e.verifier.files.Verify(membership.Protected), e.verifyLog()} {
				total.Files, total.Bytes = total.Files+r.Files, total.Bytes+r.Bytes
				total.Reports = append(total.Reports, r.Reports...)
			}
		})
	}, func() { done(total) })
}

// Damage lists the ensemble's files that are corrupt or were recently repaired, including those
// found by Open.
func (e *Ensemble) Damage() []damage.Report {
	return slices.Concat(e.verifier.files.Reports(), e.verifier.history.Reports())
}

func (e *Ensemble) verifyLog() damage.Result {
	if e.salvaging {
		// Open has already read the whole log and found it corrupt, so return the reports from
		// that.
		return damage.Result{Reports: e.verifier.history.Reports()}
	}
	v := e.log.Verify()
	return damage.Result{Files: v.Files, Bytes: v.Bytes, Reports: e.startRepair(slices.Concat(v.Segments, v.Snapshots), len(v.Segments) > 0)}
}

// verifyBeforeSending verifies a snapshot before it is sent to another node. The receiver would
// reject a corrupt snapshot on every attempt, and only this node can replace it.
func (e *Ensemble) verifyBeforeSending(index uint64) error {
	_, bad := e.log.VerifySnapshot(index)
	if bad == nil {
		return nil
	}
	e.verifier.run(func() { e.startRepair([]*raftlog.CorruptError{bad}, false) })
	return bad
}

// startRepair quarantines corrupt files and asks the raft loop to repair them. It runs on a
// background goroutine.
func (e *Ensemble) startRepair(corrupt []*raftlog.CorruptError, inLog bool) (reports []damage.Report) {
	known := e.verifier.history.Reports()
	var found []damage.Report
	for _, bad := range corrupt {
		r := bad.Report()
		if i := slices.IndexFunc(known, func(k damage.Report) bool { return k.Path == r.Path && k.State == damage.Repairing }); i >= 0 {
			reports = append(reports, known[i])
			continue
		}
		r.Detail = quarantine.Describe(e.deps.FS, e.cfg.Dir, r.Path)
		found = append(found, r)
	}
	if len(found) > 0 {
		e.report(found...)
		e.onLoop(func(o *owner) { o.snap.repair.add(found, inLog) })
	}
	return append(reports, found...)
}

// report logs and records the state of corrupt files.
func (e *Ensemble) report(reports ...damage.Report) {
	for _, r := range reports {
		e.deps.Observer.Log.Error("corrupt file", "file", r.Path, "position", r.Position, "cause", r.Cause, "state", r.State, "detail", r.Detail)
	}
	e.verifier.history.Add(reports...)
}

// onLoop runs f on the ensemble's goroutine, unless the ensemble has stopped.
func (e *Ensemble) onLoop(f func(*owner)) {
	e.inbox.Post(message{kind: msgCall, extras: &extras{call: f}})
}

// run calls f unless the ensemble is closed.
func (v *verifier) run(f func()) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.closed {
		f()
	}
}

// close waits for a running verification, and prevents further ones.
func (v *verifier) close() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.closed = true
}
