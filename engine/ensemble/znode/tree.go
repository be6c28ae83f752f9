package znode

import (
	"hash/maphash"
	"slices"

	"cairn/engine/ensemble/jute"
)

// Paths that exist in every new tree.
const (
	pathZooKeeper = "/zookeeper"
	pathQuota     = "/zookeeper/quota"
	pathConfig    = "/zookeeper/config"
)

// Tree is the whole replicated state. Read-only methods may run concurrently. Apply and the other
// modifying methods need exclusive access, which the ensemble's lock provides.
type Tree struct {
	nodes  []*[chunkNodes]node
	blobs  []*[chunkNodes]string
	index  index
	acls   aclTable
	quotas quotaTrie

	sessions      map[int64]*session
	registrations map[uint64]int64 // server id → id of that server's own session

	zxid   int64
	timeMs int64
	rules  uint32
	secret []byte

	staging  *staging // the backup being restored, or nil
	restored uint64   // id of the last completed restore, or 0

	totals

	cut      *Cut
	journal  map[nodeID]preimage // undo journal of the multi in progress
	journals bool                // a multi is in progress
}

// totals holds the counters that are restored when a multi is rolled back.
type totals struct {
	live int // number of znodes
	// The high field is the lowest znode id that was never used, and the free field is the head of
	// the free list.
	high, free nodeID
	freeCount  int
	ephemerals int
	containers int
	ttls       int
	blobBytes  int64 // estimated memory for names and data
	dataSize   int64 // ZooKeeper's approximate_data_size: paths and data
	nodeSum    uint64
	sessionSum uint64
}

// preimage is a znode's saved state from before a change.
type preimage struct {
	node node
	blob string
}

// New returns ZooKeeper's initial tree: /, /zookeeper, /zookeeper/quota and /zookeeper/config, all
// with zero stats. It has no secret and no sessions, and its zxid is 0.
func New() *Tree {
	t := empty()
	t.rules = 1
	*t.node(rootID) = node{kind: kindPersistent, hasData: true}
	t.acls.hold(0)
	t.live = 1
	t.dataSize = 1
	t.nodeSum = t.metaSum(rootID, sumRoot) + t.dataSum(rootID, sumRoot)
	for _, path := range [...]string{pathZooKeeper, pathConfig, pathQuota} {
		parent, name, _ := jute.SplitPath(path)
		p, hash := t.lookup(parent)
		id := t.insert(p, hash, insertion{path: path, name: name, kind: kindPersistent, data: []byte{}})
		if path == pathConfig {
			hash = pathHash(hash, name)
			t.unsum(id, hash)
			t.setACL(id, t.acls.intern(jute.ReadACL()))
			t.node(id).aversion = -1
			t.sum(id, hash)
		}
	}
	t.acls.sweep()
	return t
}

// empty returns a tree with no znodes, in which the root's id is reserved.
func empty() *Tree {
	t := &Tree{
		acls:          newACLTable(),
		sessions:      make(map[int64]*session),
		registrations: make(map[uint64]int64),
	}
	t.index.seed = maphash.MakeSeed()
	t.nodes = append(t.nodes, new([chunkNodes]node))
	t.blobs = append(t.blobs, new([chunkNodes]string))
	t.high = rootID + 1
	return t
}

// Zxid returns the zxid of the last applied entry.
func (t *Tree) Zxid() int64 { return t.zxid }

// TimeMs returns the time of the last applied entry.
func (t *Tree) TimeMs() int64 { return t.timeMs }

// Rules returns the version of the apply semantics that is in effect (the rules version). If it
// exceeds RulesVersion, this build must not apply further entries: the server stops and has to be
// upgraded.
func (t *Tree) Rules() uint32 { return t.rules }

// HasSecret reports whether the tree contains the secret from which session passwords are derived.
func (t *Tree) HasSecret() bool { return t.secret != nil }

// NodeCount returns the number of znodes as ZooKeeper reports it, which counts the root twice.
func (t *Tree) NodeCount() int { return t.live + 1 }

// EphemeralsCount returns the number of ephemeral znodes.
func (t *Tree) EphemeralsCount() int { return t.ephemerals }

// ContainersCount returns the number of container znodes.
func (t *Tree) ContainersCount() int { return t.containers }

// TTLCount returns the number of TTL znodes.
func (t *Tree) TTLCount() int { return t.ttls }

// DataSize returns ZooKeeper's approximate_data_size: the total bytes of all paths and data.
func (t *Tree) DataSize() int64 { return t.dataSize }

// touch must be called before every change to a znode. It saves the znode's old state for any
// snapshot or backup in progress, and for rolling back a multi.
func (t *Tree) touch(id nodeID) {
	if t.cut != nil {
		t.cut.save(t, id)
	}
	t.touchLinks(id)
}

// touchLinks saves a znode's old state for rolling back a multi, but not for a snapshot in
// progress. It can be used instead of touch before a change that affects only child and sibling
// links, because snapshots do not store links.
func (t *Tree) touchLinks(id nodeID) {
	if !t.journals {
		return
	}
	if _, saved := t.journal[id]; !saved {
		t.journal[id] = preimage{node: *t.node(id), blob: t.blob(id)}
	}
}

// begin opens the undo journal, so that rollback can undo all later changes.
func (t *Tree) begin() {
	t.quotas.begin()
	if t.journal == nil {
		t.journal = make(map[nodeID]preimage)
	}
	t.journals = true
}

// commit keeps the changes made since Tree.begin, and closes the undo journal.
func (t *Tree) commit() {
	t.journals = false
	t.quotas.commit()
	if len(t.journal) > 1024 {
		t.journal = nil // do not keep the memory of an unusually large journal
	}
	clear(t.journal)
}

// rollback restores the journaled znodes and closes the journal. Map order does not matter, because
// each znode is restored independently. All znodes are removed from the index before any is added
// back, because the multi may have reused ids and names.
func (t *Tree) rollback(before totals) {
	t.journals = false
	for id := range t.journal {
		if n := t.node(id); n.kind != kindFree {
			if id != rootID { // the root is not in the index
				t.index.remove(n.parent, t.name(id), id)
			}
			t.acls.drop(n.acl)
			t.disown(id)
		}
	}
	for id, pre := range t.journal {
		*t.node(id) = pre.node
		t.blobs[id/chunkNodes][id%chunkNodes] = pre.blob
	}
	for id, pre := range t.journal {
		if pre.node.kind != kindFree {
			if id != rootID {
				t.index.add(pre.node.parent, pre.blob[:pre.node.nameLen], id)
			}
			t.acls.hold(pre.node.acl)
			t.own(id)
		}
	}
	t.totals = before
	t.quotas.undo()
	t.commit()
}

// own adds a znode to its session's ephemerals, if the znode is ephemeral.
func (t *Tree) own(id nodeID) {
	n := t.node(id)
	if n.kind != kindEphemeral {
		return
	}
	if s := t.sessions[n.owner]; s != nil {
		if s.ephemerals == nil {
			s.ephemerals = make(map[nodeID]struct{})
		}
		s.ephemerals[id] = struct{}{}
	}
}

// disown removes a znode from its session's ephemerals, if the znode is ephemeral.
func (t *Tree) disown(id nodeID) {
	n := t.node(id)
	if n.kind != kindEphemeral {
		return
	}
	if s := t.sessions[n.owner]; s != nil {
		delete(s.ephemerals, id)
	}
}

// sum adds a znode's hash to the tree's digest, and unsum removes it. Call unsum before changing
// the znode, and sum afterwards.
func (t *Tree) sum(id nodeID, path uint64)   { t.nodeSum += t.metaSum(id, path) + t.dataSum(id, path) }
func (t *Tree) unsum(id nodeID, path uint64) { t.nodeSum -= t.metaSum(id, path) + t.dataSum(id, path) }

// insertion describes a znode to create.
type insertion struct {
	path, name string
	data       []byte // nil means null data
	kind       nodeKind
	owner      int64
	acl        aclID
	zxid, time int64
}

// insert creates a znode under parent; hash is the hash of the parent's path. It does not update
// the parent's cversion or pzxid.
func (t *Tree) insert(parent nodeID, hash uint64, in insertion) nodeID {
	id := t.alloc()
	*t.node(id) = node{
		czxid: in.zxid, mzxid: in.zxid, pzxid: in.zxid, ctime: in.time, mtime: in.time,
		owner: in.owner, acl: in.acl, kind: in.kind, nameLen: uint32(len(in.name)), hasData: in.data != nil,
	}
	t.setBlob(id, makeBlob(in.name, in.data))
	t.acls.hold(in.acl)
	t.touchLinks(parent)
	t.link(parent, id)
	t.index.add(parent, in.name, id)
	t.sum(id, pathHash(hash, in.name))
	t.count(id, 1, len(in.path))
	t.own(id)
	return id
}

// remove deletes a znode that has no children. The caller updates the parent's pzxid.
func (t *Tree) remove(id nodeID, hash uint64, pathLen int) {
	n := t.node(id)
	t.touch(id)
	t.touchLinks(n.parent)
	t.unsum(id, hash)
	t.count(id, -1, pathLen)
	t.disown(id)
	t.acls.drop(n.acl)
	t.index.remove(n.parent, t.name(id), id)
	t.unlink(id)
	t.release(id)
}

// count updates the totals for a znode that is added (d = 1) or removed (d = -1).
func (t *Tree) count(id nodeID, d, pathLen int) {
	t.live += d
	t.dataSize += int64(d) * int64(pathLen+t.dataLen(id))
	switch t.node(id).kind {
	case kindEphemeral:
		t.ephemerals += d
	case kindContainer:
		t.containers += d
	case kindTTL:
		t.ttls += d
	}
}

// setACL replaces a znode's ACL list. The caller updates the digest.
func (t *Tree) setACL(id nodeID, acl aclID) {
	t.touch(id)
	n := t.node(id)
	t.acls.hold(acl)
	t.acls.drop(n.acl)
	n.acl = acl
}

// setData replaces a znode's data. The caller updates the digest.
func (t *Tree) setData(id nodeID, data []byte) {
	t.touch(id)
	n := t.node(id)
	t.dataSize += int64(len(data) - t.dataLen(id))
	t.setBlob(id, makeBlob(t.name(id), data))
	n.hasData = data != nil
}

// sortedKeys returns a map's keys in ascending order, so that results do not depend on map order.
func sortedKeys[V any, K int64 | uint64](m map[K]V) []K {
	keys := make([]K, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}
