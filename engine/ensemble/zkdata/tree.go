package zkdata

import (
	"maps"
	"math"
	"slices"
	"strings"

	"cairn/engine/ensemble/jute"
)

// Node is a znode as ZooKeeper stores it. The contents of Data and ACL are never modified in place.
type Node struct {
	Data []byte // nil means null
	ACL  []jute.ACL
	// Owner is the ephemeralOwner: 0, a session id, or the marker of a container or TTL znode.
	Owner                       int64
	Czxid, Mzxid, Pzxid         int64
	Ctime, Mtime                int64
	Version, Cversion, Aversion int32
}

// Tree is a ZooKeeper tree that is being loaded from files. The root's path is "/".
type Tree struct {
	nodes map[string]*Node
	owned map[int64]map[string]struct{} // paths by owning session
	left  int64                         // remaining memory budget, in bytes
	// Zxid is the zxid of the last transaction read.
	Zxid int64
	// Sessions is the number of open sessions in the snapshot.
	Sessions int
}

// Paths returns the paths of all znodes whose ancestors exist, parents before children.
func (t *Tree) Paths() []string {
	paths := slices.Sorted(maps.Keys(t.nodes))
	whole := make(map[string]bool, len(paths))
	return slices.DeleteFunc(paths, func(path string) bool {
		whole[path] = path == "/" || whole[parentOf(path)]
		return !whole[path]
	})
}

// Node returns the znode at path, or nil.
func (t *Tree) Node(path string) *Node { return t.nodes[path] }

// parentOf returns the path of the parent znode.
func parentOf(path string) string { return path[:max(strings.LastIndexByte(path, '/'), 1)] }

// put adds a new znode.
func (t *Tree) put(path string, n *Node) {
	t.nodes[path] = n
	if n.Owner != 0 {
		paths := t.owned[n.Owner]
		if paths == nil {
			paths = make(map[string]struct{})
			t.owned[n.Owner] = paths
		}
		paths[path] = struct{}{}
	}
}

// create mirrors DataTree.createNode for a fuzzy snapshot, which may already contain the znode. If
// the parent is missing or the znode exists, it has the same side effects as in ZooKeeper.
func (t *Tree) create(c *createTxn, owner int64, h *header) (exists bool) {
	parent := t.nodes[parentOf(c.path)]
	if parent == nil {
		return false
	}
	if old := t.nodes[c.path]; old != nil {
		old.ACL = c.acl
		return true
	}
	t.moveParent(parent, c.parentCversion, h.zxid)
	t.put(c.path, &Node{
		Data: c.data, ACL: c.acl, Owner: owner, Czxid: h.zxid, Mzxid: h.zxid, Pzxid: h.zxid, Ctime: h.time, Mtime: h.time,
	})
	return false
}

// moveParent updates a parent's cversion and pzxid for the creation of a child, unless the snapshot
// already reflects this creation or a later one. The cversion argument is -1 for transactions from
// old ZooKeeper versions, which did not log it.
func (t *Tree) moveParent(parent *Node, cversion int32, zxid int64) {
	if cversion == -1 && parent.Cversion < math.MaxInt32 {
		cversion = parent.Cversion + 1
	}
	if cversion > parent.Cversion {
		parent.Cversion, parent.Pzxid = cversion, zxid
	}
}

// delete mirrors DataTree.deleteNode. The parent's pzxid advances even if the znode is already
// gone.
func (t *Tree) delete(path string, zxid int64) {
	parent := t.nodes[parentOf(path)]
	if parent == nil || path == "/" {
		return
	}
	parent.Pzxid = max(parent.Pzxid, zxid)
	n := t.nodes[path]
	if n == nil {
		return
	}
	delete(t.nodes, path)
	if paths := t.owned[n.Owner]; paths != nil {
		delete(paths, path)
		if len(paths) == 0 {
			delete(t.owned, n.Owner)
		}
	}
}

// closeSession mirrors DataTree.killSession. It deletes the paths that the transaction lists and
// any other znodes that the session owns.
func (t *Tree) closeSession(session int64, named []string, zxid int64) {
	owned := maps.Clone(t.owned[session])
	for _, path := range named {
		t.delete(path, zxid)
		delete(owned, path)
	}
	for path := range owned { // all these deletions have the same zxid, so their order does not matter
		t.delete(path, zxid)
	}
}

// wholePath reports whether path is a well-formed path below the root. A malformed path would break
// the tree's parent links.
func wholePath(path string) bool {
	return len(path) > 1 && path[0] == '/' && path[len(path)-1] != '/' && !strings.Contains(path, "//")
}
