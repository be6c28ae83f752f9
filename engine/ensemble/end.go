package ensemble

import (
	"errors"

	"go.etcd.io/raft/v3"
)

// fail stops this node's ensemble permanently. Nothing is retried, because the contents of the disk
// are unknown after a failed flush.
func (o *owner) fail(cause error) {
	if o.over {
		return
	}
	err := errors.Join(ErrFailed, cause)
	o.e.failure.Store(&err)
	o.e.metrics.failures.Inc()
	o.e.deps.Observer.Log.Error("the node has failed and stopped serving", "error", cause)
	o.end(err)
}

// end stops this node's ensemble: all waiting and future requests fail with the given reason.
func (o *owner) end(reason error) {
	o.over = true
	o.e.endServing()
	o.endReadOnly()
	o.raft.Ready, o.elections.role, o.raft.Lead = false, raft.StateFollower, raft.None
	o.sessions.keep.Follow()
	o.writes.respondToSettled(true)
	o.writes.failPending(errors.Join(ErrUncertain, reason))
	for _, m := range o.sessions.moves {
		m.grant(Grant{}, reason)
	}
	o.sessions.moves = nil
	o.elections.resigned()
	o.writes.dropParkedForwards()
	for _, p := range o.writes.parked {
		o.writes.abandon(p, reason)
	}
	o.writes.parked = nil
	o.reads.fail(reason)
	if o.restore != nil {
		o.restore.Stop(reason)
		o.restoreEnd(o.restore)
	}
	for _, r := range o.sessions.waiting {
		r.done(Registered{}, reason)
	}
	o.sessions.waiting = nil
	l := Leadership{Term: o.notifiedRole.Term}
	for _, f := range o.roles {
		f(l)
	}
	o.notifiedRole = l
	o.sessions.killAll(reason)
	o.publish()
}
