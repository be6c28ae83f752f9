package reaper

import (
	"time"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/platform/clock"
)

// Tree is the subset of znode.Tree needed to find expired znodes. The caller of Reaper.Step holds
// the tree's read lock.
type Tree interface {
	TimeMs() int64
	// Reapable scans part of the tree for expired container and TTL znodes; see
	// znode.Tree.Reapable.
	Reapable(cursor uint32, scan, most int, nowMs, neverUsedMs int64) (ops []jute.Op, next uint32)
}

// Reaper holds the leader's expiry timers. It is idle until its Lead method is called, and its
// Follow method makes it idle again.
type Reaper struct {
	cfg     Config
	leading bool
	sessions
	leases     leases
	containers containerScan
}

// New returns an idle Reaper. The Config must be valid.
func New(cfg Config) *Reaper { return &Reaper{cfg: cfg} }

// Lead starts the expiry timers when this node becomes the leader. Every client session's timeout
// restarts in full, because the previous leader's record of activity is lost (as in ZooKeeper's
// LeaderSessionTracker).
//
// The silence argument is how long this node had no contact with a leader. That time is deducted
// from the timeout of each node's own session (Config.NodeLease), but at least half of that timeout
// remains.
func (k *Reaper) Lead(now clock.Now, open []znode.SessionInfo, silence time.Duration) {
	k.leading = true
	k.sessions = newSessions(k.cfg, now.Mono)
	k.leases = leases{}
	k.containers = containerScan{next: now.Mono + k.cfg.ContainerCheckInterval}
	for _, s := range open {
		if !s.IsNode() {
			k.sessions.open(s, now.Mono)
			continue
		}
		lastContact := now.Mono - min(silence, k.cfg.NodeLease/2)
		k.leases.open(s, lastContact+k.cfg.NodeLease, k.cfg.SelfID)
	}
}

// Follow discards all expiry timers. It is called when this node stops being the leader.
func (k *Reaper) Follow() { *k = Reaper{cfg: k.cfg} }

// Leading reports whether the expiry timers are running, which is the case between Lead and Follow.
func (k *Reaper) Leading() bool { return k.leading }

// Opened restarts the expiry timer of a session that an applied entry created or moved. The session
// may be a client's session or a node's own session.
func (k *Reaper) Opened(now clock.Now, s znode.SessionInfo) {
	switch {
	case !k.leading:
	case s.IsNode():
		k.leases.open(s, now.Mono+k.cfg.NodeLease, k.cfg.SelfID)
	default:
		k.sessions.open(s, now.Mono)
	}
}

// Closed removes the timer of a session that an applied entry has closed (see
// znode.Outcome.Closed).
func (k *Reaper) Closed(id int64) {
	k.sessions.close(id)
	k.leases.close(id)
}

// Touch records activity on a session. It returns false if the session is unknown or about to
// expire, in which case its requests must be rejected.
func (k *Reaper) Touch(now clock.Now, id int64) bool {
	return k.leading && k.sessions.touch(id, now.Mono)
}

// Renew is called for each response of a node, and postpones the expiry of that node's own session
// (Config.NodeLease). As long as a node's messages arrive, its reports of active client sessions
// are assumed to arrive too.
func (k *Reaper) Renew(now clock.Now, nodeID uint64) {
	if k.leading {
		k.leases.renew(nodeID, now.Mono+k.cfg.NodeLease, false)
		k.sessions.noteContact(nodeID, now.Mono)
	}
}

// Gone is called when a node's connection has closed. It makes that node's own session expire now
// instead of after Config.NodeLease.
func (k *Reaper) Gone(now clock.Now, nodeID uint64) {
	if k.leading {
		k.leases.renew(nodeID, now.Mono, true)
	}
}

// SetLease changes Config.NodeLease. A running timer uses the new value when it is next restarted.
func (k *Reaper) SetLease(lease time.Duration) { k.cfg.NodeLease = lease }

// RenewLeases restarts the expiry timers of the nodes' own sessions, except for nodes that are gone.
func (k *Reaper) RenewLeases(now clock.Now) {
	for i := range k.leases.list {
		if a := &k.leases.list[i]; !a.over && !a.gone {
			a.until = now.Mono + k.cfg.NodeLease
		}
	}
}

// Step returns the entries to propose now, and the monotonic time at which to call Step again (0
// for never). The caller must timestamp the entries. If Step returns ProposalsMax entries, call it
// again immediately.
func (k *Reaper) Step(now clock.Now, tree Tree) (propose []*znode.Entry, wake time.Duration) {
	if !k.leading {
		return nil, 0
	}
	propose = k.leases.expired(propose, k.cfg.ProposalsMax, now.Mono, k.cfg.NodeLease)
	propose = k.sessions.expired(propose, k.cfg.ProposalsMax, now.Mono)
	if len(propose) < k.cfg.ProposalsMax {
		if e := k.containers.step(k.cfg, now, tree); e != nil {
			propose = append(propose, e)
		}
	}
	wake = k.containers.next
	if at := k.sessions.wake(); at != 0 {
		wake = min(wake, at)
	}
	if at := k.leases.wake(); at != 0 {
		wake = min(wake, at)
	}
	return propose, max(wake, now.Mono)
}
