package hub

import (
	"slices"

	"cairn/engine/services/mqtt/packet"
	"cairn/engine/services/mqtt/state"
)

// heldCost is about the memory of one held action.
const heldCost = 64

// commitLog is the end of the log, and all that waits for its commit.
type commitLog struct {
	state.Writer
	// committed <= appended <= Next. The append in progress has the offsets between the first two.
	committed, appended int64
	appending           []byte
	// awaited is the offset after the last record that must be committed at once.
	awaited int64
	// due is when the next append must start, or 0.
	due state.Time
	deferral

	held      []held // in the order of their offsets
	heldBytes int

	// These changes get their records when an append starts. headsDue is the deadline of the first two.
	headsDue        state.Time
	completed       []*Conn
	completedGroups []*dispatch
	tallied         [state.Causes]bool
	feedsLost       bool
}

// held is an action that waits until the records below offset are committed. It calls run or, if that
// is nil, sends ack.
type held struct {
	offset int64
	conn   *Conn // may be nil
	run    func()
	ack    packet.Ack
	bytes  int
}

func (l *commitLog) full() bool {
	return !l.defers() && max(l.Waiting(), l.heldBytes) > uncommittedBytesMax
}

// commitWithin schedules the append of all records so far.
func (l *commitLog) commitWithin(delay state.Time) {
	if l.due = earliest(l.due, l.Time+delay); delay == atOnce {
		l.awaited = l.Next
	}
}

// record adds a record to the log, and applies it.
func (h *Hub) record(r state.Record, delay state.Time) {
	h.state.Apply(h.log.Add(r), r)
	h.log.commitWithin(delay)
}

// change applies a record about a session, and commits it if the session is stored.
func (h *Hub) change(stored bool, r state.Record) {
	if stored {
		h.record(r, atOnce)
	} else {
		h.state.Apply(h.log.Next, r)
	}
}

// hold carries out an action once all awaited records are committed. Actions keep their order.
func (h *Hub) hold(a held) {
	l := &h.log
	if a.offset = l.awaited; a.offset <= l.committed && len(l.held) == 0 {
		h.release(a)
		return
	}
	if a.conn != nil {
		a.conn.held++
	}
	l.held, l.heldBytes = append(l.held, a), l.heldBytes+heldCost+a.bytes
}

func (h *Hub) release(a held) {
	if c := a.conn; a.run != nil {
		a.run()
	} else {
		c.acknowledge(a.ack)
	}
}

// appendIfDue starts an append, unless one is in progress.
func (h *Hub) appendIfDue() {
	l := &h.log
	if l.appending != nil || l.defers() || (!l.due.Passed(h.now) && l.Waiting() < uncommittedBytesMax/4) {
		return
	}
	l.deferral = deferral{alone: l.alone}
	// Heads wait for a second even if there are appends, or each delivery would cost a record.
	if l.headsDue.Passed(h.now + lazily - soon) {
		l.addHeads()
	}
	h.addTallies()
	if l.due = l.headsDue; l.Waiting() == 0 {
		return
	}
	if l.appending, l.appended = l.Take(); l.Waiting() > 0 {
		l.due = h.now
	}
	h.effects.Append(l.committed, l.appending)
}

func (l *commitLog) commitHeadsWithin(delay state.Time) {
	l.headsDue = earliest(l.headsDue, l.Time+delay)
	l.due = earliest(l.due, l.headsDue)
}

func (l *commitLog) addHeads() {
	for _, c := range l.completed {
		if x := c.session; x != nil {
			c.window.logged(x.Head, l.Add(&state.Completed{ClientID: x.ID, Head: x.Head}), l.committed)
		}
		c.listed &^= listedCompleted
	}
	for _, d := range l.completedGroups {
		if d.listed &^= listedCompleted; d.Persistent() {
			l.Add(d.completedBelow(d.Head))
		}
	}
	l.completed, l.completedGroups, l.headsDue = emptied(l.completed), emptied(l.completedGroups), 0
}

func (h *Hub) addTallies() {
	l := &h.log
	for cause, changed := range l.tallied {
		if changed {
			l.Add(&h.state.Tallies[cause])
		}
	}
	clear(l.tallied[:])
	if l.feedsLost {
		for _, f := range h.state.Feeds {
			l.Add(f)
		}
		l.feedsLost = false
	}
}

// Committed reports that the append in progress is committed.
func (h *Hub) Committed() {
	l := &h.log
	if chunk, err := state.ParseChunk(l.committed, l.appending); err == nil { // or else it is read from disk
		h.cache.recent.add(chunk, h.cache.bytesMax)
	}
	l.committed, l.appending = l.appended, nil
	n := 0
	for ; n < len(l.held) && l.held[n].offset <= l.committed; n++ {
		a := l.held[n]
		if l.heldBytes -= heldCost + a.bytes; a.conn != nil {
			a.conn.held--
		}
		h.release(a)
	}
	l.held = slices.Delete(l.held, 0, n)
	h.output.uncommitted.wake(listedUncommitted)
}

// Sync commits the records that would otherwise wait, unless all are deferred, and then calls done.
func (h *Hub) Sync(done func()) {
	h.recorders.spillAll(h)
	h.throttle.release(h.log.Position)
	if !h.log.alone || h.log.due != 0 {
		h.log.addHeads()
		h.addTallies()
		h.log.commitWithin(atOnce)
	}
	h.hold(held{run: done})
}

// emptied returns s without elements, for reuse.
func emptied[T any](s []T) []T { return slices.Delete(s, 0, len(s)) }
