package znode

import "cairn/engine/ensemble/jute"

// Denying access to the znodes under /cairn/secret is not enough to keep them secret. Their names,
// number and sizes would still show in the parent's Stat, in descendant counts, in quota usage and
// in server statistics. The functions in this file remove them from those results. None of them
// changes how an entry is applied, because all releases must apply an entry in the same way.

// pathCairnQuota holds the quotas that clients of earlier releases could set on /cairn and its
// descendants.
const pathCairnQuota = pathQuota + PathCairn

// InCairnQuota reports whether path belongs to a quota on /cairn or one of its descendants. A server
// must not let clients create or modify such a znode: the tree would store the number and the size
// of secret znodes in it.
func InCairnQuota(path string) bool { return within(path, pathCairnQuota) }

// isCairnUsage reports whether path is the stats znode of a quota on /cairn or a descendant.
func isCairnUsage(path string) bool {
	return InCairnQuota(path) && IsQuotaUsage(path)
}

// IsSecretChange reports whether changes[i] concerns /cairn/secret or one of its descendants. That
// includes the change to the children of /cairn when /cairn/secret is created or deleted. Such a
// change must not trigger any watch.
func IsSecretChange(changes []Change, i int) bool {
	c := &changes[i]
	return within(c.Path, PathSecret) ||
		c.Kind == jute.EventNodeChildrenChanged && i > 0 && changes[i-1].Path == PathSecret
}

// secretChild returns the id of /cairn/secret if that znode is a child of parent and is hidden from
// the requester. Otherwise it returns 0.
func (t *Tree) secretChild(path string, parent nodeID, who Access) nodeID {
	if path != PathCairn || who.Internal {
		return 0
	}
	return t.index.find(t, parent, PathSecret[len(PathCairn)+1:])
}

// visibleStat returns the Stat that a znode would have if /cairn/secret did not exist.
func (t *Tree) visibleStat(path string, id nodeID, who Access) jute.Stat {
	s := t.stat(id)
	secret := t.secretChild(path, id, who)
	if secret == 0 {
		return s
	}
	s.NumChildren--
	s.Cversion--
	if s.Pzxid == t.node(secret).czxid {
		s.Pzxid = s.Czxid
		for c := t.node(id).first; c != 0; c = t.node(c).next {
			if c != secret {
				s.Pzxid = max(s.Pzxid, t.node(c).czxid)
			}
		}
	}
	return s
}

// hiddenDescendants returns how many descendants of the znode at path are hidden from the
// requester.
func (t *Tree) hiddenDescendants(path string, who Access) (n int32) {
	if path != "" && path != "/" && path != PathCairn {
		return 0
	}
	for _, root := range [...]string{PathSecret, PathKafka, pathHolds} {
		if id := t.find(root); id != 0 && Hidden(root, who) {
			t.walk(id, func(nodeID) bool { n++; return true })
		}
	}
	return n
}

// VisibleSize returns NodeCount and DataSize without /cairn/secret and its descendants, and without
// the quota usage that counts them.
func (t *Tree) VisibleSize() (nodes int, bytes int64) {
	nodes, bytes = t.NodeCount(), t.DataSize()
	if top := t.find(pathCairnQuota); top != 0 {
		t.walk(top, func(id nodeID) bool {
			if t.name(id) == quotaStats {
				bytes -= int64(t.dataLen(id))
			}
			return true
		})
	}
	top := t.find(PathSecret)
	if top == 0 {
		return nodes, bytes
	}
	t.walk(top, func(id nodeID) bool {
		nodes--
		bytes -= int64(t.dataLen(id))
		for n := id; n != rootID; n = t.node(n).parent {
			bytes -= 1 + int64(t.node(n).nameLen)
		}
		return true
	})
	return nodes, bytes
}

// WritesSecret reports whether the entry is an internal write to /cairn/secret or a descendant.
func (e *Entry) WritesSecret() bool {
	if !e.has(FlagInternal) {
		return false
	}
	for i := range e.Ops {
		if within(e.Ops[i].Path, PathSecret) {
			return true
		}
	}
	return false
}

// PeekAs is like Peek, but returns only the Stat, as the requester would see it. The caller must
// check that path is not Hidden.
func (t *Tree) PeekAs(path string, who Access) (stat jute.Stat, ok bool) {
	id := t.find(path)
	if id == 0 {
		return jute.Stat{}, false
	}
	return t.visibleStat(path, id, who), true
}
