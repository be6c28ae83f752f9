package ensemble

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/reaper"
	"cairn/engine/ensemble/znode"
)

// sessions is the raft loop's session state. It holds the pending client reconnects, the pending
// Ensemble.Register calls and, on the leader, the expiry timers. The map from sessions to
// connections is Ensemble.attached, which Ensemble.mu protects.
type sessions struct {
	*loop
	writes *writes
	reads  *reads

	keep      *reaper.Reaper
	nextKeep  time.Duration // when to check for expired sessions and znodes next
	nextTouch time.Duration // when to send the next activity report to the leader
	resend    bool          // an activity report may have been lost
	nextLocal time.Duration // when to check local sessions for expiry next

	moves   []*message // reconnect requests to retry at movesAt
	movesAt time.Duration
	// catchingUp are the reconnect requests that wait for a read index.
	catchingUp []*message

	waiting         []*registering
	nodeIncarnation uint64 // this process's number in Ensemble.Register; 0 before that
	nodeClaims      claims
}

// attachment is this node's state for a session that is, or was, connected here. It includes the
// time of the client's last activity, which is reported periodically to the leader for session
// expiry.
type attachment struct {
	out Outbox // nil after Detach
	// refused is true if further writes from the connection must be rejected, because an earlier
	// write failed without an outcome or because the client has reconnected.
	refused   bool
	timeoutMs int32
	// touched is the time of the last activity in monotonic nanoseconds, or 0 if there was none
	// since the last report.
	touched  atomic.Int64
	reported time.Duration // last activity time reported to the leader; raft loop only
	// The requested field is the request id of the session's last submitted write, and the applied
	// field is the request id of its last applied write. Only the raft loop uses them.
	requested uint64
	applied   uint64
	local     bool // a local session, which this node expires
}

// attach assigns a session to a connection, and closes the session's previous connection. The
// caller holds the write lock.
func (e *Ensemble) attach(session int64, out Outbox, timeoutMs int32) {
	a := e.attached[session]
	if a == nil {
		a = &attachment{}
		e.attached[session] = a
	}
	if a.out != out {
		e.dismiss(a, session)
	}
	a.out, a.refused, a.timeoutMs = out, false, timeoutMs
	a.touched.Store(int64(e.deps.Runtime.Clock().Now().Mono))
}

// dismiss closes the previous connection of a session that has moved. The caller holds the write
// lock.
func (e *Ensemble) dismiss(a *attachment, session int64) {
	if a.out != nil {
		e.watches.removeAll(a.out)
		a.out.Kill(fmt.Errorf("session 0x%x: %w", session, ErrSessionMoved))
	}
}

// reattach checks the password and moves an open session to a new connection. In each of the
// following cases, it first commits a raft entry that records the move:
//
//   - Another node owned the session.
//   - This node is not the leader. Only the leader knows whether the session has expired.
//   - This node is the leader, but may have been replaced (see isolated).
//   - The client requests a different timeout. As in ZooKeeper, the new timeout applies from now
//     on, also under later leaders.
//   - A write from the old connection is in flight. That write must be applied before the move or
//     never, so that it cannot change what the client reads after reconnecting.
func (s *sessions) reattach(m *message) {
	if err := s.e.refusal(); err != nil {
		m.grant(Grant{}, err)
		return
	}
	session, open := s.e.tree.Session(m.session)
	if !open && !m.ok {
		// The session is not in this node's tree, but it may just have been created through another
		// node. So catch up with a read index and look again. This applies to the leader too,
		// because the followers can commit an entry before the leader has flushed it.
		request := *m
		request.ok = true
		s.catchingUp = append(s.catchingUp, &request)
		s.reads.add(func(_ uint64, err error) {
			i := slices.Index(s.catchingUp, &request)
			if i < 0 {
				return // rejectCatchingUp has responded
			}
			s.catchingUp = slices.Delete(s.catchingUp, i, i+1)
			if err != nil {
				request.grant(Grant{}, err)
				return
			}
			s.reattach(&request)
		})
		s.again = true
		return
	}
	if !open || session.IsNode() || !s.e.tree.CheckPassword(m.session, []byte(m.password)) {
		m.grant(Grant{}, fmt.Errorf("session 0x%x: %w", m.session, ErrSessionExpired))
		return
	}
	if s.raft.Ready && !s.keep.Touch(s.now, m.session) {
		m.grant(Grant{}, fmt.Errorf("session 0x%x is about to expire: %w", m.session, ErrSessionExpired))
		return
	}
	if busy := s.fence(m.session); session.NodeID == s.e.cfg.NodeID && s.raft.Ready && session.TimeoutMs == m.timeoutMs && !busy && !s.isolated() {
		s.e.mu.Lock()
		defer s.e.mu.Unlock()
		s.keepSession(session)
		s.granted(m)
		return
	}
	move := znode.Entry{Kind: znode.KindMoveSession, Session: m.session, TimeoutMs: m.timeoutMs}
	extras := *m.extras
	// Copy m, because it is valid only during this step.
	request := message{kind: msgReattach, ok: m.ok, extras: &extras}
	if request.began == 0 {
		request.began = s.now.Mono
	}
	s.writes.internal(move, func(out Applied, err error) {
		if errors.Is(err, ErrUncertain) && !s.over && s.now.Mono-request.began < s.e.extend(forwardWaitMax) {
			s.moveAgain(&request)
			return
		}
		if err == nil && out.Err != 0 {
			err = fmt.Errorf("session 0x%x: %w", request.session, ErrSessionExpired)
		}
		if err != nil {
			request.grant(Grant{}, err)
			return
		}
		s.granted(&request)
	})
}

// fence rejects further writes from the session's current connection. It reports whether a write
// may still be in flight.
func (s *sessions) fence(session int64) bool {
	s.e.mu.Lock()
	defer s.e.mu.Unlock()
	a := s.e.attached[session]
	if a == nil {
		return false
	}
	a.refused = true
	return a.requested > a.applied
}

// moveAgainAfter is the delay before a session move is retried.
const moveAgainAfter = 20 * time.Millisecond

// moveAgain schedules a retry of a client's reconnect whose raft entry (the session move) was in
// flight when the leader was lost. This is common, because clients often reconnect when the
// leader's node fails. The retry is safe because the entry is idempotent.
func (s *sessions) moveAgain(m *message) {
	s.moves = append(s.moves, m)
	s.movesAt = s.now.Mono + moveAgainAfter
}

func (s *sessions) retryMoves() {
	if len(s.moves) == 0 || s.now.Mono < s.movesAt {
		return
	}
	moves := s.moves
	s.moves = nil
	for _, m := range moves {
		s.reattach(m)
	}
}

// granted assigns a resumed session to its new connection and responds to the client. The caller
// holds the write lock, so no watch event is lost between the two steps.
func (s *sessions) granted(m *message) {
	s.e.attach(m.session, m.out, m.timeoutMs)
	m.grant(Grant{Session: m.session, Password: s.e.tree.Password(m.session), TimeoutMs: m.timeoutMs}, nil)
}

// killAll closes every connection that owns a session.
func (s *sessions) killAll(reason error) {
	s.e.mu.Lock()
	defer s.e.mu.Unlock()
	s.e.killAllLocked(reason)
}

func (e *Ensemble) killAllLocked(reason error) {
	e.killLocked(reason, func(*attachment) bool { return true })
}

// killLocked closes the connections of the selected sessions. The caller holds the write lock.
func (e *Ensemble) killLocked(reason error, selected func(*attachment) bool) {
	var ids []int64
	for id, a := range e.attached {
		if a.out != nil && selected(a) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	for _, id := range ids {
		e.attached[id].out.Kill(reason)
	}
}

// Holder returns the connection that owns a session on this node, or nil.
func (e *Ensemble) Holder(session int64) Outbox {
	e.mu.RLock()
	defer e.mu.RUnlock()
	if a := e.attached[session]; a != nil {
		return a.out
	}
	return nil
}

// changed updates the sessions' connections and expiry timers after an entry has opened, moved or
// closed sessions. The caller holds the write lock.
func (s *sessions) changed(entry *znode.Entry, outcome *znode.Outcome, p *proposal) {
	switch entry.Kind {
	case znode.KindCreateSession:
		if outcome.Session != 0 && p != nil && p.out != nil {
			s.e.attach(outcome.Session, p.out, entry.TimeoutMs)
		}
		s.e.upgraded(outcome.Session)
		s.opened(outcome.Session)
	case znode.KindRegister:
		s.opened(outcome.Session)
	case znode.KindMoveSession:
		s.opened(entry.Session)
		if a := s.e.attached[entry.Session]; a != nil && entry.NodeID != s.e.cfg.NodeID && outcome.Err == jute.OK {
			delete(s.e.attached, entry.Session)
			s.e.dismiss(a, entry.Session)
		}
	}
	for _, id := range outcome.Closed {
		s.keep.Closed(id)
		a := s.e.attached[id]
		delete(s.e.attached, id)
		if a == nil || a.out == nil || p != nil && p.write.From == a.out {
			// There is no connection to close here. A connection that requested the close itself
			// closes after sending its response.
			continue
		}
		a.out.Kill(fmt.Errorf("session 0x%x: %w", id, ErrSessionExpired))
	}
}

// opened starts the session's expiry timer, if the session exists.
func (s *sessions) opened(id int64) {
	if session, ok := s.e.tree.Session(id); ok {
		s.keepSession(session)
	}
}

// rejectCatchingUp fails the reconnect requests whose read index would wait until a quorum returns.
// Their connections would otherwise keep the node from stopping.
func (s *sessions) rejectCatchingUp(reason error) {
	for _, m := range s.catchingUp {
		m.grant(Grant{}, reason)
	}
	s.catchingUp = nil
}
