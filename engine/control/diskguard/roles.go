package diskguard

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/broker"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/kafka/catalog"
)

const (
	// handoverTimeout is how long the controller may take to move the partitions. After that the node
	// lets its session expire, which moves them too, but leaves those without a replica leaderless.
	handoverTimeout = 4 * time.Second
	// handoverIntervalMax is the longest pause between requests to the controller. They are repeated
	// because a new controller knows nothing of them.
	handoverIntervalMax = 10 * time.Second
	// blockedSamples is the number of samples after which a step of the raft loop counts as blocked.
	// The leader's session expiry allows a silent node about that long to disconnect its clients.
	blockedSamples = 2
)

// Member holds the components of a node in a cluster.
type Member struct {
	Ensemble *ensemble.Ensemble
	Broker   *broker.Broker // nil if Kafka is disabled
	Request  Requester
	// Registrations returns the ephemeral znodes through which the node's services get work.
	Registrations func() []string
}

type phase uint8

const (
	serving     phase = iota
	handingOver       // the node keeps its session, for the partitions that it still leads
	absent            // the node lets its session expire
	rejoining         // the node catches up and registers again
)

// roles gives up a node's roles and takes them back. Only the event loop changes it.
type roles struct {
	Member
	post func(func())

	phase     phase
	handover  *handover
	leftEpoch int64 // the broker epoch that the controller keeps out of all ISRs
	deleting  bool  // the deletion of the broker's registration is in flight

	step    uint32 // the raft loop's step at the last sample
	blocked int    // further samples that found the same step
}

// handover is the state of the requests to the controller during one withdrawal.
type handover struct {
	began, next time.Duration
	inFlight    bool
	confirmed   bool // the controller has moved all that it can
	complete    bool // the node has no reason to keep its session
}

// checkRaftLoop disconnects the ZooKeeper clients if the raft loop itself waits for the disk. This
// cannot wait for the timeout, because their sessions would expire. A sole voter expires no session
// while it is blocked.
func (r *roles) checkRaftLoop(age time.Duration) {
	if step := r.Ensemble.CurrentStep(); step == 0 || step != r.step || age == 0 {
		r.step, r.blocked = step, 0
		return
	}
	r.blocked++
	if s := r.Ensemble.Status(); r.blocked >= blockedSamples && (len(s.Voters) > 1 || s.Leader != s.NodeID) {
		r.Ensemble.Disconnect()
	}
}

// withdraw is called at each sample for as long as the node must be without its roles.
func (r *roles) withdraw(now time.Duration) {
	if r.phase == serving || r.phase == rejoining {
		r.handover = &handover{began: now}
		r.enter(handingOver, ensemble.SessionOnly)
	}
	switch h := r.handover; {
	case r.phase == absent:
	case r.brokerEpoch() == 0 || h.complete || !h.confirmed && now-h.began >= handoverTimeout:
		r.enter(absent, ensemble.Withdrawn)
	case !h.inFlight && now >= h.next:
		r.requestHandover(now, h)
	}
}

func (r *roles) enter(p phase, level ensemble.Participation) {
	r.phase = p
	r.Ensemble.Participate(level)
	if r.Broker != nil {
		broker.ServerOf(r.Broker).Withdraw(p == handingOver)
	}
}

// requestHandover asks the raft leader, which is the controller, to move the partitions and tasks.
func (r *roles) requestHandover(now time.Duration, h *handover) {
	s := r.Ensemble.Status()
	if s.Leader == 0 || s.Leader == s.NodeID {
		return
	}
	for _, path := range r.Registrations() {
		r.remove(path, func(error) {}) // the outcome stays unknown
	}
	h.inFlight, r.leftEpoch = true, r.brokerEpoch()
	r.Broker.HandOver(int32(s.Leader), r.leftEpoch, func(led int, err error) {
		r.post(func() {
			if h.inFlight = false; err == nil || errors.Is(err, kerr.StaleBrokerEpoch) {
				h.confirmed, h.complete = true, led == 0
			}
			if h.confirmed {
				h.next = now + min(now-h.began, handoverIntervalMax)
			}
		})
	})
}

// rejoin is called at each sample for as long as the node may have its roles.
func (r *roles) rejoin() {
	switch {
	case r.phase == serving:
	case r.phase != rejoining:
		r.phase = rejoining
		r.Ensemble.Participate(ensemble.Participating)
	case !r.Ensemble.Serving() || r.deleting:
	case r.leftEpoch != 0 && r.brokerEpoch() == r.leftEpoch:
		r.deleting = true // the broker then registers with a new epoch
		r.remove(catalog.BrokerPath(int32(r.Ensemble.Status().NodeID)), func(error) { r.post(func() { r.deleting = false }) })
	default:
		if r.phase = serving; r.Broker != nil {
			broker.ServerOf(r.Broker).Resume()
		}
	}
}

// brokerEpoch returns the epoch of the broker's registration in this node's metadata, or 0.
func (r *roles) brokerEpoch() int64 {
	if r.Broker != nil && r.Broker.Registered() {
		if b := r.Broker.Catalog().Broker(int32(r.Ensemble.Status().NodeID)); b != nil {
			return b.Epoch
		}
	}
	return 0
}

func (r *roles) remove(path string, done func(error)) {
	metastore.New(r.Ensemble).Propose([]jute.Op{{Type: jute.OpDelete, Path: path, Version: catalog.AnyVersion}}, done)
}
