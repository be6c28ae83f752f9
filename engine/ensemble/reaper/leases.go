package reaper

import (
	"slices"
	"time"

	"cairn/engine/ensemble/znode"
)

// leases holds the expiry timers of the nodes' own sessions, which own the ephemeral znodes that
// announce each node to the cluster. There are few nodes, so the timers are a list sorted by node
// id.
type leases struct{ list []lease }

type lease struct {
	nodeID      uint64
	incarnation uint64
	session     int64
	until       time.Duration
	self        bool // this node's own lease, which never expires
	gone        bool // the node has disconnected
	over        bool // expiry was proposed; only a new session restarts the timer
}

func (l *leases) find(nodeID uint64) (int, bool) {
	return slices.BinarySearchFunc(l.list, nodeID, func(a lease, nodeID uint64) int {
		switch {
		case a.nodeID < nodeID:
			return -1
		case a.nodeID > nodeID:
			return 1
		}
		return 0
	})
}

func (l *leases) open(s znode.SessionInfo, until time.Duration, self uint64) {
	i, found := l.find(s.NodeID)
	if !found {
		l.list = slices.Insert(l.list, i, lease{})
	}
	l.list[i] = lease{
		nodeID: s.NodeID, incarnation: s.Incarnation, session: s.ID, until: until, self: s.NodeID == self && self != 0,
	}
}

func (l *leases) close(session int64) {
	l.list = slices.DeleteFunc(l.list, func(a lease) bool { return a.session == session })
}

func (l *leases) renew(nodeID uint64, until time.Duration, gone bool) {
	if i, found := l.find(nodeID); found && !l.list[i].over {
		l.list[i].until, l.list[i].gone = until, gone
	}
}

// expired appends to the propose slice an entry that expires a node's own session, for every node
// that has been silent for too long. The most argument limits the length of that slice. Until a
// node's session is closed, its entry is returned repeatedly, at the interval that the last
// argument gives.
func (l *leases) expired(propose []*znode.Entry, most int, now, again time.Duration) []*znode.Entry {
	for i := range l.list {
		a := &l.list[i]
		if a.self || a.until > now || len(propose) == most {
			continue
		}
		a.over, a.until = true, now+again
		propose = append(propose, &znode.Entry{
			Kind: znode.KindExpireNode, Flags: znode.FlagInternal, NodeID: a.nodeID, Incarnation: a.incarnation,
		})
	}
	return propose
}

func (l *leases) wake() time.Duration {
	var first time.Duration
	for _, a := range l.list {
		if !a.self && (first == 0 || a.until < first) {
			first = a.until
		}
	}
	return first
}
