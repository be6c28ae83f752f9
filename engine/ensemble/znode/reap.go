package znode

import (
	"math"

	"cairn/engine/ensemble/jute"
)

// reap deletes expired container and TTL znodes (KindReap). Each znode is handled independently, so
// a znode that is in use again does not prevent deleting the others.
func (x *txn) reap() jute.Code {
	if !x.acc.Internal {
		return jute.BadArguments
	}
	x.out.Results = make([]Result, len(x.e.Ops))
	for i := range x.e.Ops {
		path := x.e.Ops[i].Path
		r := Result{Type: jute.OpDeleteContainer, Path: path, Err: jute.OK}
		if id := x.t.find(path); id == 0 {
			r.Err = jute.NoNode
		} else if r.Err = x.t.reapable(id, x.reapTime(id), x.e.NeverUsedMs); r.Err == jute.OK {
			x.deleteNode(path)
		}
		x.out.Results[i] = r
	}
	return jute.OK
}

// reapTime returns the time by which a znode must have expired. A znode in the future has not been
// modified since the time was set back, so the leader's measurement of its age still holds.
func (x *txn) reapTime(id nodeID) int64 {
	if x.t.node(id).mtime > x.time {
		return math.MaxInt64
	}
	return x.time
}

// reapable returns OK if a znode has expired (ContainerManager.getCandidates). It must have no
// children, and be one of the following:
//
//   - a container that once had a child
//   - a container unmodified for longer than neverUsedMs, unless that is 0
//   - a TTL znode unmodified for longer than its TTL
func (t *Tree) reapable(id nodeID, nowMs, neverUsedMs int64) jute.Code {
	n := t.node(id)
	switch {
	case n.kind != kindContainer && n.kind != kindTTL:
		return jute.BadVersion
	case n.children > 0:
		return jute.NotEmpty
	case n.kind == kindTTL && nowMs-n.mtime > n.owner,
		n.kind == kindContainer && n.cversion > 0,
		n.kind == kindContainer && neverUsedMs > 0 && nowMs-n.mtime > neverUsedMs:
		return jute.OK
	}
	return jute.BadVersion
}

// Reapable scans for expired container and TTL znodes, starting at the cursor (0 for the
// beginning), and returns the KindReap ops that delete them. The scan argument limits how many
// znodes are examined, and the most argument limits how many ops are returned. The second result is
// the cursor for the next call, or 0 if the scan is complete. The caller holds the read lock; the
// cursor stays valid after the lock is released.
func (t *Tree) Reapable(cursor uint32, scan, most int, nowMs, neverUsedMs int64) (ops []jute.Op, next uint32) {
	return t.ReapableAt(cursor, scan, most, neverUsedMs, func(_, _ int64) int64 { return nowMs })
}

// ReapableAt is like Reapable, but asks nowMs for the present. That function gets a znode's mtime, and
// how long the znode may stay unmodified.
func (t *Tree) ReapableAt(cursor uint32, scan, most int, neverUsedMs int64, nowMs func(mtime, keepMs int64) int64) (ops []jute.Op, next uint32) {
	if t.containers == 0 && t.ttls == 0 {
		return nil, 0
	}
	id := max(nodeID(cursor), rootID)
	for ; id < t.high && scan > 0 && len(ops) < most; id++ {
		scan--
		n, keepMs := t.node(id), neverUsedMs
		if n.kind == kindTTL {
			keepMs = n.owner
		} else if n.kind != kindContainer {
			continue
		}
		if t.reapable(id, nowMs(n.mtime, keepMs), neverUsedMs) == jute.OK {
			ops = append(ops, jute.Op{Type: jute.OpDeleteContainer, Path: t.path(id)})
		}
	}
	if id >= t.high {
		return ops, 0
	}
	return ops, uint32(id)
}
