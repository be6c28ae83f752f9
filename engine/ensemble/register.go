package ensemble

import (
	"errors"
	"fmt"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
)

// Registration announces this node to the cluster with ephemeral znodes, as a Kafka broker
// registers in ZooKeeper. The znodes belong to the node's own session, which lasts as long as this
// process. In a cluster, the session also expires when the leader has not heard from the node for
// nodeLease, or longer while nodes are slow. On a standalone node, the session ends only when the
// restarted process registers again.
type Registration struct {
	// Ops are applied atomically and without ACL checks. The same transaction closes the session of
	// the node's previous process and deletes that session's ephemeral znodes. Ephemeral znodes
	// created by Ops belong to the node's new session.
	Ops []jute.Op
}

// Registered is the result of Ensemble.Register.
type Registered struct {
	// Session is the node's session, which owns its ephemerals.
	Session int64
	// Epoch is the czxid of the created znodes, and serves as Kafka's broker epoch.
	Epoch int64
	// Results has one element per op.
	Results []znode.Result
}

// registering is a call of Ensemble.Register that has not completed yet.
type registering struct {
	ops  []jute.Op
	done func(Registered, error)
}

// Register creates the ephemeral znodes that announce this node to the cluster. It waits until the
// ensemble is serving if necessary. Further calls from the same process use the same session. The
// done callback follows the same rules as in Propose. If an op fails, the error wraps the op's
// ZooKeeper error code.
func (e *Ensemble) Register(r Registration, done func(Registered, error)) {
	if err := e.send(message{kind: msgRegister, extras: &extras{register: &registering{ops: r.Ops, done: done}}}); err != nil {
		done(Registered{}, err)
	}
}

const registrationsMax = 64

func (s *sessions) register(r *registering) {
	if !s.e.serving.Load() {
		if len(s.waiting) >= registrationsMax {
			r.done(Registered{}, fmt.Errorf("too many registrations are waiting (%d): %w", len(s.waiting), ErrFull))
			return
		}
		s.waiting = append(s.waiting, r)
		return
	}
	if s.nodeClaims == (claims{}) {
		// The incarnation number distinguishes this process from the node's earlier processes. It
		// must increase with every start, even if the previous process's session is no longer in
		// the tree. So derive it from the zxid, which every registration advances. The previous
		// process's registration may still be uncommitted, and have the same number. So choose again
		// for as long as the session cannot be this process's.
		s.nodeIncarnation = uint64(s.e.tree.Zxid()) + 1
		if old, ok := s.e.tree.NodeSession(s.e.cfg.NodeID); ok {
			s.nodeIncarnation = max(s.nodeIncarnation, old.Incarnation+1)
		}
	}
	entry := znode.Entry{
		Kind: znode.KindRegister, Incarnation: s.nodeIncarnation, Ops: r.ops,
		TimeoutMs: int32(s.e.cfg.SessionTimeoutMin.Milliseconds()),
	}
	s.nodeClaims.open++
	s.writes.internal(entry, func(out Applied, err error) {
		opened := err == nil && out.Err == jute.OK && out.Session == znode.SessionIDOf(out.Zxid, s.e.cfg.NodeID)
		s.nodeClaims.end(opened, out.Err, err)
		if err == nil && out.Err != jute.OK {
			err = out.Err
		}
		if err != nil {
			r.done(Registered{}, fmt.Errorf("register node %d: %w", s.e.cfg.NodeID, err))
			return
		}
		r.done(Registered{Session: out.Session, Epoch: out.Zxid, Results: out.Results}, nil)
	})
}

// claims counts the registrations that may have opened a session with this process's incarnation number.
type claims struct {
	open      int // in flight, or known to have opened one
	uncertain int
}

// end takes the result of a registration. After a refusal, the session may well be the previous
// process's, so uncertain results no longer count. If it is this process's after all, a new number ends
// it like an expiry.
func (c *claims) end(opened bool, code jute.Code, err error) {
	if !opened {
		c.open--
	}
	if errors.Is(err, ErrUncertain) {
		c.uncertain++
	} else if err == nil && code != jute.OK {
		c.uncertain = 0
	}
}

// registerWaiting proposes the Ensemble.Register calls that waited for the ensemble to start
// serving.
func (s *sessions) registerWaiting() {
	waiting := s.waiting
	s.waiting = nil
	for _, r := range waiting {
		s.register(r)
	}
}
