package ensemble

import (
	"errors"
	"fmt"

	"cairn/engine/ensemble/znode"
)

// ErrGlobal means that a client tried to resume a global session on a read-only node, which cannot
// tell whether the session is still open. The connection is closed without a response. The client
// then tries another server, and keeps its session if it finds one in time
// (ReadOnlyZooKeeperServer.validateSession).
var ErrGlobal = errors.New("a read-only node cannot resume a global session")

// ReadOnly reports whether this node is in read-only mode: it has had no quorum for
// Config.LeaderlessMax, and serves its last known tree to clients that allow read-only connections.
// When the node regains a quorum, it leaves read-only mode and closes those connections.
func (e *Ensemble) ReadOnly() bool { return e.readOnly.Load() }

// ViewReadOnly is like View for a node in read-only mode. It returns ErrNoQuorum if the node is not
// in that mode.
func (e *Ensemble) ViewReadOnly(f func(t *znode.Tree, w *Watches)) error {
	e.mu.RLock()
	defer e.mu.RUnlock()
	if !e.readOnly.Load() {
		return fmt.Errorf("the node is no longer in read-only mode: %w", ErrNoQuorum)
	}
	f(e.tree, e.watches)
	return nil
}

// ConnectReadOnly opens a local session for a client connection on a node in read-only mode. If
// session is not 0, it resumes that local session instead. The connection is closed when the node
// leaves read-only mode. The granted callback runs under the lock, before anything can be queued on
// the connection. The possible errors are ErrNoQuorum, ErrGlobal, ErrSessionExpired and ErrFull.
func (e *Ensemble) ConnectReadOnly(session int64, password []byte, timeoutMs int32, out Outbox, granted func(Grant)) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.readOnly.Load() {
		return fmt.Errorf("the node is no longer in read-only mode: %w", ErrNoQuorum)
	}
	timeoutMs = e.clampTimeout(timeoutMs)
	var g Grant
	var err error
	if session == 0 {
		g, err = e.createLocal(timeoutMs, out)
	} else if _, global := e.tree.Session(session); global {
		err = fmt.Errorf("session 0x%x: %w", session, ErrGlobal)
	} else {
		g, err = e.reattachLocal(session, password, timeoutMs, out)
	}
	if err == nil {
		granted(g)
	}
	return err
}

// beReadOnly enters read-only mode if it is enabled and this node has a valid tree.
func (o *owner) beReadOnly() {
	if !o.e.cfg.ReadOnlyMode || o.e.readOnly.Load() || !o.e.tree.HasSecret() || o.diverged() || o.members.Limbo() || o.e.withdrawal.active() {
		return
	}
	o.e.mu.Lock()
	o.e.readOnly.Store(true)
	o.e.mu.Unlock()
	o.e.deps.Observer.Log.Warn("entering read-only mode: this node has no leader, and serves only clients that allow read-only connections", "zxid", o.e.tree.Zxid())
}

// endReadOnly clears the read-only flag and reports whether it was set.
func (o *owner) endReadOnly() bool {
	o.e.mu.Lock()
	defer o.e.mu.Unlock()
	return o.e.readOnly.Swap(false)
}

// leaveReadOnly leaves read-only mode before this node starts serving normally. It disconnects the
// read-only clients so that they reconnect with write access.
func (o *owner) leaveReadOnly() {
	if !o.endReadOnly() {
		return
	}
	o.e.deps.Observer.Log.Info("leaving read-only mode")
	o.sessions.killAll(errReadOnlyOver)
	if o.e.cfg.LocalSessions {
		return // keep the local sessions, so that the clients can resume them
	}
	o.e.mu.Lock()
	defer o.e.mu.Unlock()
	o.e.dropLocals()
}

// errReadOnlyOver is the reason for closing connections when the node leaves read-only mode.
var errReadOnlyOver = errors.New("the node has left read-only mode; the client must reconnect")
