package controller

import (
	"slices"

	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Contest is a follower's request for an election, because it has records that may be committed and
// that its leader lacks. The partition loses its leader, and the follower's log is compared with
// those of the ISR and ELR (compare.go). A leader that has appended records in its epoch wins again.
type Contest struct {
	Broker      int32        `json:"Broker"`
	BrokerEpoch int64        `json:"BrokerEpoch"`
	Topic       catalog.UUID `json:"Topic"`
	Partition   int32        `json:"Partition"`
	// LeaderEpoch is the epoch of the leader that lacks the records.
	LeaderEpoch int32 `json:"LeaderEpoch"`
}

// Contest starts an election. It fails with FENCED_LEADER_EPOCH if there has been another one since,
// and with UNSUPPORTED_VERSION if a replica runs a release that cannot compare logs.
func (c *Controller) Contest(req Contest, done func(error)) {
	c.submit(&contest{req: req, done: done}, requestTimeout)
}

// contest is the state of a Contest request.
type contest struct {
	req     Contest
	done    func(error)
	planned bool
	err     *Error
}

func (c *contest) step(w *work, _ *facts) outcome {
	if w.full() {
		return again
	}
	c.err = c.plan(w)
	return ready
}

func (c *contest) plan(w *work) *Error {
	t := w.now.TopicByID(c.req.Topic)
	if t == nil || t.Deleting {
		return &Error{Kind: kerr.UnknownTopicID}
	}
	p, follower := t.Partition(c.req.Partition), InSyncReplica{c.req.Broker, c.req.BrokerEpoch}
	switch {
	case !p.Holds(follower.Broker) || !p.HasState:
		return &Error{Kind: kerr.UnknownTopicOrPartition}
	case p.LeaderEpoch != c.req.LeaderEpoch && c.planned:
		return nil // an earlier call of step planned the change, and it has been applied
	case p.LeaderEpoch != c.req.LeaderEpoch:
		return &Error{Kind: kerr.FencedLeaderEpoch}
	case !eligible(w.now, p, follower) || p.Directory(follower.Broker).Reserved():
		return &Error{Kind: kerr.IneligibleReplica}
	}
	next := p.State()
	next.Leader, next.LeaderEpoch, next.LeaderBrokerEpoch = catalog.NoLeader, p.LeaderEpoch+1, 0
	next.ISR, next.ELR = nil, inOrderOf(p.Replicas, slices.Concat(t.Candidates(p), []int32{follower.Broker}))
	next.Unverified, next.CheckedZxid, next.ControllerEpoch = next.ELR, w.now.Zxid, w.now.ControllerEpoch
	c.planned = true
	w.do(setState(t, c.req.Partition, next))
	return nil
}

func (c *contest) respond() {
	if c.err != nil {
		c.done(c.err)
		return
	}
	c.done(nil)
}

func (c *contest) fail(err *Error) { c.done(err) }
