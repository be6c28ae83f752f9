package znode

import (
	"strings"

	"cairn/engine/ensemble/jute"
)

// For all reads in this file, the caller holds the read lock. Results are immutable, and stay valid
// after the lock is released. As in FinalRequestProcessor, existence is checked before the READ
// permission, and paths are not validated.

// readable looks up a znode, and checks that the requester has the permission perm on it.
func (t *Tree) readable(path string, who Access, perm int32) (nodeID, jute.Code) {
	if Hidden(path, who) {
		return 0, jute.NoAuth
	}
	id := t.find(path)
	if id == 0 {
		return 0, jute.NoNode
	}
	if !t.permits(id, perm, who) {
		return 0, jute.NoAuth
	}
	return id, jute.OK
}

// Exists returns a znode's Stat. It fails with NoNode, NoAuth, or BadArguments if the path contains
// a NUL.
func (t *Tree) Exists(path string, who Access) (jute.Stat, jute.Code) {
	if strings.IndexByte(path, 0) >= 0 {
		return jute.Stat{}, jute.BadArguments
	}
	id, err := t.readable(path, who, jute.PermRead)
	if err != jute.OK {
		return jute.Stat{}, err
	}
	return t.visibleStat(path, id, who), jute.OK
}

// Get returns a znode's data and Stat, or NoNode or NoAuth. Null data is returned as nil.
func (t *Tree) Get(path string, who Access) ([]byte, jute.Stat, jute.Code) {
	id, err := t.readable(path, who, jute.PermRead)
	if err != jute.OK {
		return nil, jute.Stat{}, err
	}
	return t.data(id), t.visibleStat(path, id, who), jute.OK
}

// ACL returns a znode's ACL list and Stat, or NoNode or NoAuth. It requires the READ or ADMIN
// permission. Without ADMIN, digest hashes are masked.
func (t *Tree) ACL(path string, who Access) ([]jute.ACL, jute.Stat, jute.Code) {
	id, err := t.readable(path, who, jute.PermRead|jute.PermAdmin)
	if err != jute.OK {
		return nil, jute.Stat{}, err
	}
	acls := t.acls.list(t.node(id).acl)
	if !Permits(acls, jute.PermAdmin, who) {
		acls = MaskACL(acls)
	}
	return acls, t.visibleStat(path, id, who), jute.OK
}

// Children returns the names of a znode's children in order of creation and the znode's Stat, or
// NoNode or NoAuth.
func (t *Tree) Children(path string, who Access) ([]string, jute.Stat, jute.Code) {
	id, err := t.readable(path, who, jute.PermRead)
	if err != jute.OK {
		return nil, jute.Stat{}, err
	}
	names := make([]string, 0, t.node(id).children)
	secret := t.secretChild(path, id, who)
	for c := t.node(id).first; c != 0; c = t.node(c).next {
		if c != secret {
			names = append(names, t.name(c))
		}
	}
	return names, t.visibleStat(path, id, who), jute.OK
}

// AllChildrenNumber returns the number of a znode's descendants, or NoNode or NoAuth. It does not
// count /cairn/secret, or /cairn/kafka if that is hidden from the requester.
func (t *Tree) AllChildrenNumber(path string, who Access) (int32, jute.Code) {
	id, err := t.readable(path, who, jute.PermRead)
	if err != jute.OK {
		return 0, err
	}
	if id == rootID {
		return int32(t.live-1) - t.hiddenDescendants(path, who), jute.OK
	}
	count := int32(-1)
	t.walk(id, func(nodeID) bool { count++; return true })
	return count - t.hiddenDescendants(path, who), jute.OK
}

// walk visits a znode and its descendants, parents first, until visit returns false. It follows
// parent links, so it needs no stack.
func (t *Tree) walk(top nodeID, visit func(nodeID) bool) {
	for id := top; ; {
		if !visit(id) {
			return
		}
		n := t.node(id)
		if n.first != 0 {
			id = n.first
			continue
		}
		for id != top && t.node(id).next == 0 {
			id = t.node(id).parent
		}
		if id == top {
			return
		}
		id = t.node(id).next
	}
}

// Peek is like Get without access checks, for internal use.
func (t *Tree) Peek(path string) (data []byte, stat jute.Stat, ok bool) {
	id := t.find(path)
	if id == 0 {
		return nil, jute.Stat{}, false
	}
	return t.data(id), t.stat(id), true
}

// Expiry tells without access checks whether a znode is a container, and its TTL or else 0. A Stat
// shows neither.
func (t *Tree) Expiry(path string) (container bool, ttlMs int64) {
	id := t.find(path)
	if id == 0 {
		return false, 0
	}
	n := t.node(id)
	if n.kind == kindTTL {
		return false, n.owner
	}
	return n.kind == kindContainer, 0
}

// NodeACL returns a znode's ACL list without access checks, or nil if the znode does not exist.
func (t *Tree) NodeACL(path string) []jute.ACL {
	id := t.find(path)
	if id == 0 {
		return nil
	}
	return t.acls.list(t.node(id).acl)
}

// Walk visits the znode at path and its descendants until visit returns false. Parents come first,
// and siblings are in order of creation. It does nothing if path does not exist.
func (t *Tree) Walk(path string, visit func(path string, data []byte, stat jute.Stat) bool) {
	id := t.find(path)
	if id == 0 {
		return
	}
	t.walk(id, func(id nodeID) bool { return visit(t.path(id), t.data(id), t.stat(id)) })
}
