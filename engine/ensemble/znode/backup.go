package znode

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"cairn/engine/ensemble/jute"
)

// A backup holds the users' part of a tree. That is every znode except the subtrees /cairn
// (cairn's own metadata) and /zookeeper/config (the membership), and ephemerals (which cannot outlive
// their sessions). It is a stream:
//
//	magic    8 bytes "cairnbk1"
//	frames   {length uint32 LE, crc32c of the payload uint32 LE, payload}, as in a snapshot
//
// Each payload is a sequence of whole records:
//
//	6 backup   zxid varint, timeMs varint: of the source tree
//	2, 4       ACL lists and znodes as in a snapshot (cut.go); a list precedes its first use
//	7 end      nodes uvarint, left uvarint, recount 1 byte, sum 8 bytes LE
//
// Record 6 comes first, then the root, then the other znodes in order of id; a parent may follow
// its child. Record 7 is alone in the last frame. In that record, "left" is the number of omitted
// ephemerals, "recount" means that quota stats must be recomputed, as ZooKeeper does on load, and
// "sum" is a hash of all earlier payloads, which detects missing, duplicated and reordered frames.

const backupMagic = "cairnbk1"

// BackupMagic is the first 8 bytes of a backup.
const BackupMagic = backupMagic

const (
	recordBackup    = 6
	recordBackupEnd = 7
)

// BackupZxidMax is the upper limit for a backup's zxid. A session id contains the zxid that created
// the session, and after restoring a higher zxid, new zxids would soon no longer fit. ZooKeeper's
// zxids reach this value only after four million leader elections.
const BackupZxidMax = 1 << 54

// ErrTooLarge is wrapped by ReadBackup's error if the backup exceeds the memory limit.
var ErrTooLarge = errors.New("backup too large")

// backupFacts is a backup's metadata.
type backupFacts struct {
	sum     uint64 // hash of the frames so far
	left    uint64 // number of omitted ephemerals
	recount bool   // quota stats must be recomputed
}

// backupCut is the extra state that a point-in-time view of the tree (Cut) needs to produce a
// backup rather than a snapshot.
type backupCut struct {
	backupFacts
	cairn, config nodeID // ids of /cairn and /zookeeper/config, which are omitted; or 0
	nodes         uint64
	listed        map[aclID]bool
}

// CutBackup opens a point-in-time view of the tree like Tree.Cut, but the view produces a backup,
// which omits ephemerals and cairn's own znodes. Only one view of either kind can be open at a
// time.
func (t *Tree) CutBackup() (*Cut, error) {
	if t.cut != nil {
		return nil, ErrBusy
	}
	c := &Cut{
		t: t, next: rootID, limit: t.high, saved: make(map[nodeID]preimage), zxid: t.zxid, digest: t.Digest(),
		backup: &backupCut{cairn: t.find(PathCairn), config: t.find(pathConfig), listed: make(map[aclID]bool)},
	}
	h := append(c.header, recordBackup)
	c.header = binary.AppendVarint(binary.AppendVarint(h, t.zxid), t.timeMs)
	t.cut = c
	return c, nil
}

// Left returns the number of ephemeral znodes omitted from a backup. It is valid once the whole
// backup has been read with Next.
func (c *Cut) Left() int64 { return int64(c.backup.left) }

// Nodes returns the number of znodes in a backup. It is valid once the whole backup has been read
// with Next.
func (c *Cut) Nodes() int64 { return int64(c.backup.nodes) }

// SurvivesRestore reports whether a znode is in a subtree that a backup omits and a restore keeps.
func SurvivesRestore(path string) bool { return within(path, PathCairn) || within(path, pathConfig) }

// leavesOut reports whether a znode is omitted from the backup. It also counts the omitted
// ephemerals, so it must be called only once per znode.
func (b *backupCut) leavesOut(t *Tree, id nodeID) bool {
	n := t.node(id)
	if n.kind == kindFree {
		return true
	}
	for top := id; top != rootID; top = t.node(top).parent {
		if top == b.cairn || top == b.config {
			return true
		}
	}
	if n.kind != kindEphemeral {
		return false
	}
	b.left++
	return true
}

// list appends the record for an ACL list, unless the list was already written.
func (b *backupCut) list(dst []byte, t *Tree, acl aclID) []byte {
	if b.listed[acl] {
		return dst
	}
	b.listed[acl] = true
	return appendACLs(binary.AppendUvarint(append(dst, recordACLs), uint64(acl)), t.acls.list(acl))
}

func (b *backupCut) end(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, recordBackupEnd), b.nodes)
	dst = jute.AppendBool(binary.AppendUvarint(dst, b.left), b.recount)
	return binary.LittleEndian.AppendUint64(dst, b.sum)
}

func (s *restorer) backupEnd(d *decoder) {
	s.nodes, s.backup.left, s.backup.recount = d.uvarint(), d.uvarint(), d.byte() != 0
	if sum := d.uint64(); d.err == nil && sum != s.backup.sum {
		d.fail("checksum mismatch over all frames: computed %016x, stored %016x", s.backup.sum, sum)
	}
	s.ended = d.err == nil
}

// finishBackup completes the tree with restorer.finish, and then calls checkBackup.
func (s *restorer) finishBackup() error {
	if err := s.finish(); err != nil {
		return err
	}
	return checkBackup(s.t)
}

// checkBackup runs the checks that apply only to backups.
func checkBackup(t *Tree) error {
	for _, path := range [...]string{PathCairn, pathConfig} {
		if t.find(path) != 0 {
			return fmt.Errorf("%w: a backup must not contain %s", ErrSnapshot, path)
		}
	}
	if t.zxid < 0 || t.zxid >= BackupZxidMax {
		return fmt.Errorf("%w: the backup's zxid %#x is out of range", ErrSnapshot, uint64(t.zxid))
	}
	return nil
}

// Backup is a backup held in memory: a tree without ephemerals, /cairn and /zookeeper/config. It is
// not safe for concurrent use.
type Backup struct {
	t      *Tree
	facts  backupFacts
	sums   map[nodeID]uint64 // path hashes of the added znodes
	strays int               // see strays.go
}

// NewBackup returns an empty backup of a tree whose last transaction has the given zxid and time.
// The root must be added first.
func NewBackup(zxid, timeMs int64) *Backup {
	b := &Backup{t: empty(), sums: make(map[nodeID]uint64)}
	b.t.high, b.t.zxid, b.t.timeMs = rootID, zxid, timeMs
	return b
}

// ReadBackup reads a backup up to the end of r. The error wraps ErrSnapshot if the backup is
// corrupt, truncated or not a valid tree. It wraps ErrTooLarge if the backup needs more than
// bytesMax of memory; 0 means no limit.
func ReadBackup(r io.Reader, bytesMax int64) (*Backup, error) {
	s := newRestorer()
	s.backup = &backupFacts{}
	if err := s.stream(r, backupMagic, bytesMax); err != nil {
		return nil, err
	}
	if s.adoptStrays() {
		return s.withoutStrays()
	}
	if err := s.finishBackup(); err != nil {
		return nil, err
	}
	return &Backup{t: s.t, facts: *s.backup}, nil
}

// NodeKind is the type of a znode in a backup.
type NodeKind uint8

// The types of znodes that a backup can hold.
const (
	Persistent = NodeKind(kindPersistent)
	Container  = NodeKind(kindContainer)
	TTL        = NodeKind(kindTTL)
)

// Node is one znode of a Backup, in its stored form.
type Node struct {
	Path string
	Data []byte // immutable; nil means null data
	ACL  []jute.ACL
	Kind NodeKind
	// TTLMs is the TTL in milliseconds, if Kind is TTL.
	TTLMs               int64
	Czxid, Mzxid, Pzxid int64
	Ctime, Mtime        int64
	// Cversion counts child creations, as ZooKeeper stores it. Clients see 2*Cversion minus the
	// number of children.
	Version, Cversion, Aversion int32
}

// Add adds a znode, whose parent must already have been added. An empty ACL list, which permits
// everything in ZooKeeper, is stored as the open ACL.
func (b *Backup) Add(n Node) error {
	t, kind := b.t, nodeKind(n.Kind)
	if n.Path == "/" {
		if t.high != rootID {
			return errors.New("the root znode must be added first, and only once")
		}
		t.high++
		b.fill(rootID, n, "")
		b.sums[rootID] = sumRoot
		t.count(rootID, 1, 1)
		t.sum(rootID, sumRoot)
		return nil
	}
	parentPath, name, ok := jute.SplitPath(n.Path)
	parent := t.find(parentPath)
	switch {
	case !ok || name == "" || t.high == rootID || parent == 0:
		return fmt.Errorf("znode %q has an invalid path or precedes its parent", n.Path)
	case t.index.find(t, parent, name) != 0:
		return fmt.Errorf("duplicate znode %q", n.Path)
	case kind != kindPersistent && kind != kindContainer && kind != kindTTL:
		return fmt.Errorf("znode %q has the invalid kind %d", n.Path, n.Kind)
	case kind == kindTTL && (n.TTLMs <= 0 || n.TTLMs > ttlMax):
		return fmt.Errorf("znode %q has an invalid TTL of %d ms", n.Path, n.TTLMs)
	}
	id := t.alloc()
	b.fill(id, n, name)
	t.link(parent, id)
	t.index.add(parent, name, id)
	b.sums[id] = pathHash(b.sums[parent], name)
	t.count(id, 1, len(n.Path))
	t.sum(id, b.sums[id])
	return nil
}

func (b *Backup) fill(id nodeID, n Node, name string) {
	t := b.t
	acl := n.ACL
	if len(acl) == 0 {
		acl = jute.OpenACL()
	}
	*t.node(id) = node{
		czxid: n.Czxid, mzxid: n.Mzxid, pzxid: n.Pzxid, ctime: n.Ctime, mtime: n.Mtime,
		version: n.Version, cversion: n.Cversion, aversion: n.Aversion,
		kind: nodeKind(n.Kind), acl: t.acls.intern(acl), nameLen: uint32(len(name)), hasData: n.Data != nil,
	}
	if n.Kind == TTL {
		t.node(id).owner = n.TTLMs
	}
	t.setBlob(id, makeBlob(name, n.Data))
	t.acls.hold(t.node(id).acl)
}

// LeftOut sets the number of ephemeral znodes that the source tree had and the backup omits. The
// source's quota stats counted those znodes, so LeftOut also marks the stats for recomputation.
func (b *Backup) LeftOut(ephemerals int64) {
	b.facts.left, b.facts.recount = uint64(ephemerals), true
}

// Cut returns an encoder whose Next and CopyTo methods produce the backup's file format. Only one
// encoder can be open at a time.
func (b *Backup) Cut() (*Cut, error) {
	c, err := b.t.CutBackup()
	if err != nil {
		return nil, err
	}
	c.backup.left, c.backup.recount = b.facts.left, b.facts.recount
	return c, nil
}

// Walk visits the znodes, parents first, until visit returns false.
func (b *Backup) Walk(visit func(n Node) bool) {
	t := b.t
	t.walk(rootID, func(id nodeID) bool {
		n := t.node(id)
		out := Node{
			Path: t.path(id), Data: t.data(id), ACL: t.acls.list(n.acl), Kind: NodeKind(n.kind),
			Czxid: n.czxid, Mzxid: n.mzxid, Pzxid: n.pzxid, Ctime: n.ctime, Mtime: n.mtime,
			Version: n.version, Cversion: n.cversion, Aversion: n.aversion,
		}
		if n.kind == kindTTL {
			out.TTLMs = n.owner
		}
		return visit(out)
	})
}

// Zxid returns the zxid of the source tree's last transaction.
func (b *Backup) Zxid() int64 { return b.t.zxid }

// TimeMs returns the time of the source tree's last transaction.
func (b *Backup) TimeMs() int64 { return b.t.timeMs }

// Nodes returns the number of znodes in the backup, including the root.
func (b *Backup) Nodes() int { return b.t.live }

// Ephemerals returns the number of omitted ephemerals.
func (b *Backup) Ephemerals() int64 { return int64(b.facts.left) }

// Bytes estimates the memory that the backup uses, now or as a restored tree.
func (b *Backup) Bytes() int64 { return b.t.Bytes() }
