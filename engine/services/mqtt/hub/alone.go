package hub

import "cairn/engine/services/mqtt/state"

// A replica that has stopped can still be elected until the log commits without it. While the hub's
// node is alone in this way, the hub defers the records that change no acknowledged message and no
// subscription, such as those of a reconnection. They have their offsets, but nothing waits for
// them, and they are appended only
//
//   - with the next record that cannot be deferred,
//   - once the node is no longer alone,
//   - when they exceed their memory, or
//   - before the stored state would let a connected client's session expire.
//
// If the hub stops first, they are lost, and the next hub starts from the state that both replicas
// have.
type deferral struct {
	alone bool
	// since is the time of the first deferred record, and until when it must be appended. Both may
	// be 0.
	since, until state.Time
	// lazyDue is when the waiting records that could be deferred must be appended, or 0. It is apart
	// from commitLog.due, because the node may become alone before then.
	lazyDue state.Time
}

// SetAlone sets whether the next commit would make this node the only one that can lead the log.
func (h *Hub) SetAlone(alone bool) { h.log.alone = alone }

// recordOrDefer is record for a record that may be deferred.
func (h *Hub) recordOrDefer(r state.Record, delay state.Time) {
	l := &h.log
	if !l.alone && delay == atOnce {
		h.record(r, delay)
		return
	}
	h.state.Apply(l.Add(r), r)
	if l.alone {
		l.since = earliest(l.since, h.now)
	} else {
		l.lazyDue = earliest(l.lazyDue, h.now+delay)
	}
}

// changeOrDefer is change for a record that may be deferred unless it is essential.
func (h *Hub) changeOrDefer(stored, essential bool, r state.Record) {
	if stored && !essential {
		h.recordOrDefer(r, atOnce)
	} else {
		h.change(stored, r)
	}
}

// defers reports whether all records that wait are deferred.
func (l *commitLog) defers() bool { return l.alone && l.since != 0 && l.due == 0 }

// endDeferralIfDue returns the next deadline.
func (h *Hub) endDeferralIfDue() state.Time {
	l := &h.log
	switch {
	case l.alone && l.lazyDue != 0:
		l.since = earliest(l.since, h.now)
		l.lazyDue = 0
	case l.lazyDue.Passed(h.now):
		l.due = earliest(l.due, l.lazyDue)
		l.lazyDue = 0
	}
	if l.since == 0 {
		return l.lazyDue
	}
	if l.alone && !l.until.Passed(h.now) && int64(l.Waiting()) <= h.cfg.Limits.SessionMemory/4 {
		return l.until
	}
	l.commitWithin(atOnce)
	return 0
}

// hasStoredWork reports whether the log has subscriptions or messages of a session.
func hasStoredWork(x *state.Session) bool {
	return x.Persistent && len(x.Subscriptions)+len(x.Entries)+len(x.Incoming) > 0
}

// recordConnection creates or resumes a session. A next hub must know that queued messages may have
// been sent, and for how long and for whom it keeps the session.
func (h *Hub) recordConnection(r *state.Connected) {
	x := h.state.Session(r.ClientID)
	if x == nil || !hasStoredWork(x) {
		h.changeOrDefer(r.Stored, false, r)
		return
	}
	if l := &h.log; l.alone && x.EndAt != 0 && (l.since == 0 || x.Since < l.since) { // the absence is stored
		l.until = earliest(l.until, (h.now+x.EndAt)/2)
	}
	h.changeOrDefer(r.Stored, len(x.Entries) > 0 || x.Expiry != r.Expiry || x.User != r.User, r)
}
