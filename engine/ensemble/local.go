package ensemble

import (
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
)

// A local session is known only to this node (ZooKeeper's LocalSessionTracker). It is not
// replicated, cannot own ephemeral znodes, and is expired by this node. A read-only node has only
// local sessions.

// localBit is the bit that marks the id of a local session (one that only this node knows). It is
// clear in the ids of replicated sessions that the tree generates. The bits above it hold the node
// id, as in other session ids. The bits below it end in a counter that starts at a random value in
// each process, so collisions between processes are negligible (see znode.Tree.LocalSessionID).
const localBit = znode.LocalBit

// seedLocalIDs chooses the random start of this process's local session ids.
func (e *Ensemble) seedLocalIDs() error {
	var b [8]byte
	if _, err := io.ReadFull(e.deps.Random, b[:]); err != nil {
		return fmt.Errorf("generate the first local session id: %w", err)
	}
	e.nextLocalID = binary.BigEndian.Uint64(b[:])
	return nil
}

// IsLocal reports whether a session was created as a local session. It may have been upgraded to a
// global session since.
func IsLocal(session int64) bool { return session&localBit != 0 }

// createLocal opens a local session for a client connection. The caller holds the write lock.
func (e *Ensemble) createLocal(timeoutMs int32, out Outbox) (Grant, error) {
	if e.locals >= e.cfg.Limits.SessionsMax {
		return Grant{}, fmt.Errorf("local session limit reached (%d open): %w", e.locals, ErrFull)
	}
	id := e.tree.LocalSessionID(e.cfg.NodeID, e.nextLocalID)
	e.nextLocalID++
	e.attach(id, out, timeoutMs)
	e.attached[id].local = true
	e.locals++
	return Grant{Session: id, Password: e.tree.Password(id), TimeoutMs: timeoutMs, Local: true}, nil
}

// reattachLocal moves a local session to a new client connection. The caller holds the write lock.
func (e *Ensemble) reattachLocal(session int64, password []byte, timeoutMs int32, out Outbox) (Grant, error) {
	if a := e.attached[session]; a == nil || !a.local || !e.tree.CheckPassword(session, password) {
		return Grant{}, fmt.Errorf("session 0x%x: %w", session, ErrSessionExpired)
	}
	e.attach(session, out, timeoutMs)
	return Grant{Session: session, Password: e.tree.Password(session), TimeoutMs: timeoutMs, Local: true}, nil
}

// CloseLocal closes a local session at its client's request. Its watches are removed later, by
// Detach.
func (e *Ensemble) CloseLocal(session int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.forgetLocal(session)
}

func (e *Ensemble) forgetLocal(session int64) *attachment {
	a := e.attached[session]
	if a == nil || !a.local {
		return nil
	}
	delete(e.attached, session)
	e.locals--
	return a
}

// expireLocals expires the local sessions that have timed out.
func (s *sessions) expireLocals() {
	if s.now.Mono < s.nextLocal {
		return
	}
	s.nextLocal = s.now.Mono + s.e.cfg.TickTime/2
	s.e.mu.Lock()
	defer s.e.mu.Unlock()
	if s.e.locals == 0 {
		return
	}
	for _, id := range slices.Sorted(maps.Keys(s.e.attached)) {
		a := s.e.attached[id]
		lastActive := time.Duration(a.touched.Load())
		if !a.local || s.now.Mono-lastActive < time.Duration(a.timeoutMs)*time.Millisecond {
			continue
		}
		s.e.forgetLocal(id)
		s.e.metrics.expired.Inc()
		s.e.deps.Observer.Log.Info("local session expired", "session", id)
		if a.out != nil {
			a.out.Kill(fmt.Errorf("session 0x%x: %w", id, ErrSessionExpired))
		}
	}
}

// dropLocals removes all local sessions. The caller closes their connections.
func (e *Ensemble) dropLocals() {
	for id := range e.attached {
		e.forgetLocal(id)
	}
}

// LocalSessions returns the number of local sessions.
func (e *Ensemble) LocalSessions() int {
	e.mu.RLock()
	defer e.mu.RUnlock()
	return e.locals
}

// openLocal implements CreateSession for local sessions.
func (e *Ensemble) openLocal(timeoutMs int32, out Outbox, done func(Grant, error)) {
	e.mu.Lock()
	defer e.mu.Unlock()
	// Check under the lock that the node is serving. A node that stops serving closes only the
	// connections of the sessions that exist at that moment. With an earlier check, this session
	// could be created just afterwards and stay connected.
	if err := e.refusal(); err != nil {
		done(Grant{}, err)
		return
	}
	done(e.createLocal(timeoutMs, out))
}

// OpenLocal is like CreateSession, but always opens a local session, so that unauthenticated
// clients cause no disk writes. Upgrade turns it into a global session.
func (e *Ensemble) OpenLocal(timeoutMs int32, out Outbox, done func(Grant, error)) {
	e.openLocal(e.clampTimeout(timeoutMs), out, done)
}

// retakeLocal implements Reattach for a local session. It returns false if the session is not, or
// is no longer, local to this node.
func (e *Ensemble) retakeLocal(m *message) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if a := e.attached[m.session]; a == nil || !a.local || e.refusal() != nil {
		return false
	}
	m.grant(e.reattachLocal(m.session, []byte(m.password), m.timeoutMs, m.out))
	return true
}

// KnowsAlone reports whether a session is still local to this node.
func (e *Ensemble) KnowsAlone(session int64) bool {
	e.mu.RLock()
	defer e.mu.RUnlock()
	a := e.attached[session]
	return a != nil && a.local
}

// Upgrade turns a connection's local session into a global session with the same id. The upgrade is
// proposed before any later write from that connection. It is not an error if the session is
// already global. The done callback follows the same rules as in Propose.
func (e *Ensemble) Upgrade(session int64, out Outbox, done func(error)) {
	var timeoutMs int32
	e.mu.RLock()
	if a := e.attached[session]; a != nil {
		timeoutMs = a.timeoutMs
	}
	e.mu.RUnlock()
	if timeoutMs == 0 {
		done(fmt.Errorf("session 0x%x: %w", session, ErrSessionExpired))
		return
	}
	entry := znode.Entry{Kind: znode.KindCreateSession, Session: session, TimeoutMs: timeoutMs}
	e.Propose(Write{Entry: entry, From: out}, func(o Applied, err error) {
		if err == nil && o.Err != jute.OK {
			err = o.Err
		}
		done(err)
	})
}

// upgraded marks a local session as global. The caller holds the write lock.
func (e *Ensemble) upgraded(session int64) {
	if a := e.attached[session]; a != nil && a.local {
		a.local = false
		e.locals--
	}
}
