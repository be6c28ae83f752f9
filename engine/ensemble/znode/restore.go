package znode

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"slices"
	"strings"
)

// ErrSnapshot means that a stream is not a valid snapshot of a tree. Restore's errors wrap it.
var ErrSnapshot = errors.New("malformed snapshot of the tree")

// FrameMax is the largest frame that Restore accepts, in bytes. It must exceed the largest znode
// that a client can create.
const FrameMax = 256 << 20

// Restore reads a snapshot up to the end of r into a new tree. Memory is allocated only as data
// arrives, never from a declared length. Znode ids are reassigned without the gaps left by
// deletions.
func Restore(r io.Reader) (*Tree, error) {
	s := newRestorer()
	if err := s.stream(r, snapshotMagic, 0); err != nil {
		return nil, err
	}
	if err := s.finish(); err != nil {
		return nil, err
	}
	if got := s.t.Digest(); got != s.digest {
		return nil, fmt.Errorf("%w: digest mismatch: computed %016x, stored %016x", ErrSnapshot, got, s.digest)
	}
	return s.t, nil
}

// restorer builds a tree from the records of a snapshot or a backup.
type restorer struct {
	t    *Tree
	buf  bytes.Buffer
	acls map[uint64]aclID
	// The znodes get new ids while they are decoded. The element olds[i] is the id that the stream
	// uses for the znode whose new id is i+1. The elements are ascending.
	olds   []nodeID
	nodes  uint64 // znode count from the header, or from a backup's end record
	digest uint64
	headed bool
	ended  bool
	backup *backupFacts // nil for a snapshot

	// A backup's znodes are linked into the tree as they arrive, so that little work remains when
	// the backup replaces the live tree. The paths slice has one element per znode. The orphans
	// slice lists the znodes that arrived before their parents.
	paths   []pathInfo
	orphans []nodeID
}

// pathInfo holds the hash and the length of a znode's path, for the digest and the size counters. A
// size of 0 means that the path is not known yet, because the znode or one of its ancestors arrived
// before its parent.
type pathInfo struct {
	hash uint64
	size uint32
}

func newRestorer() *restorer {
	s := &restorer{t: empty(), acls: map[uint64]aclID{}}
	s.t.high = rootID
	return s
}

// stream reads all frames up to the end of r. If bytesMax is not 0, it fails when the tree needs
// more memory than that.
func (s *restorer) stream(r io.Reader, magic string, bytesMax int64) error {
	begin := make([]byte, len(magic))
	if _, err := io.ReadFull(r, begin); err != nil {
		return fmt.Errorf("%w: read the magic bytes: %w", ErrSnapshot, err)
	}
	if string(begin) != magic {
		return fmt.Errorf("%w: unexpected magic bytes %q", ErrSnapshot, begin)
	}
	for frame := 0; !s.ended; frame++ {
		if err := s.frame(r); err != nil {
			return fmt.Errorf("frame %d: %w", frame, err)
		}
		if used := s.t.Bytes(); bytesMax > 0 && used > bytesMax {
			return fmt.Errorf("frame %d: the tree already needs %d bytes, and the limit is %d: %w", frame, used, bytesMax, ErrTooLarge)
		}
	}
	if n, err := r.Read(make([]byte, 1)); n != 0 || err != io.EOF {
		return fmt.Errorf("%w: unexpected data after the end record (%v)", ErrSnapshot, err) //nolint:errorlint // nil when there are bytes
	}
	return nil
}

func (s *restorer) frame(r io.Reader) error {
	var head [frameHeader]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return fmt.Errorf("%w: truncated frame header: %w", ErrSnapshot, err)
	}
	length := binary.LittleEndian.Uint32(head[:])
	if length > FrameMax {
		return fmt.Errorf("%w: frame of %d bytes exceeds the maximum of %d", ErrSnapshot, length, FrameMax)
	}
	s.buf.Reset()
	if _, err := io.CopyN(&s.buf, r, int64(length)); err != nil {
		return fmt.Errorf("%w: truncated frame of length %d: %w", ErrSnapshot, length, err)
	}
	if sum := crc32.Checksum(s.buf.Bytes(), castagnoli); sum != binary.LittleEndian.Uint32(head[4:]) {
		return fmt.Errorf("%w: checksum mismatch: computed %08x, stored %08x", ErrSnapshot, sum, binary.LittleEndian.Uint32(head[4:]))
	}
	return s.payload(s.buf.Bytes())
}

// payload decodes the records of one frame.
func (s *restorer) payload(b []byte) error {
	d := decoder{b: b}
	for d.err == nil && d.off < len(d.b) {
		s.record(&d)
	}
	if d.err != nil {
		return fmt.Errorf("%w: %w", ErrSnapshot, d.err)
	}
	if s.backup != nil {
		s.backup.sum = hashString(s.backup.sum, viewString(b))
	}
	return nil
}

func (s *restorer) record(d *decoder) {
	kind := d.byte()
	if s.ended || s.headed == (kind == recordHeader || kind == recordBackup) {
		d.fail("record type %d is out of order", kind)
		return
	}
	if kind != recordACLs && kind != recordNode && (s.backup != nil) != (kind == recordBackup || kind == recordBackupEnd) {
		d.fail("record type %d is not allowed in this kind of file", kind)
		return
	}
	switch kind {
	case recordBackup:
		s.headed = true
		s.t.zxid, s.t.timeMs = d.varint(), d.varint()
	case recordBackupEnd:
		s.backupEnd(d)
	case recordStaging:
		s.t.staging = readStaging(d)
	case recordStagedACLs:
		if build := s.staged(d); build != nil {
			build.list(d)
		}
	case recordStagedNode:
		if build := s.staged(d); build != nil {
			build.node(d)
		}
	case recordHeader:
		s.headed = true
		s.t.zxid, s.t.timeMs, s.t.rules = d.varint(), d.varint(), d.uint32()
		if secret := d.data(); secret != nil {
			s.t.secret = slices.Clone(secret)
		}
		s.nodes = d.uvarint()
		s.t.restored = d.uvarint()
		s.digest = d.uint64()
	case recordACLs:
		s.list(d)
	case recordSession:
		s.session(d)
	case recordNode:
		s.node(d)
	case recordEnd:
		s.ended = true
	default:
		d.fail("unknown record type %d", kind)
	}
}

// list decodes an ACL list record.
func (s *restorer) list(d *decoder) {
	id, list := d.uvarint(), d.acls()
	if _, twice := s.acls[id]; twice || len(list) == 0 {
		d.fail("ACL list %d is a duplicate or empty", id)
		return
	}
	s.acls[id] = s.t.acls.intern(list)
}

// staged returns the nested restorer for a snapshot that was taken during a restore from backup.
// Such a snapshot also contains the part of the backup that had been received, and the nested
// restorer decodes that part.
func (s *restorer) staged(d *decoder) *restorer {
	if s.t.staging == nil {
		d.fail("a record of a restore in progress appears before that restore's header record")
		return nil
	}
	return s.t.staging.build
}

func (s *restorer) session(d *decoder) {
	v := &session{id: d.varint(), timeoutMs: d.int32(), serverID: d.uvarint(), incarnation: d.uvarint()}
	_, nodeTwice := s.t.registrations[v.serverID]
	if d.err != nil || s.t.sessions[v.id] != nil || v.incarnation != 0 && nodeTwice {
		d.fail("duplicate session %#x of node %d", v.id, v.serverID)
		return
	}
	s.t.openSession(v)
}

// node decodes a znode record and stores the znode under the next free id. Until the znode is
// linked into the tree, its parent field holds the id that the parent has in the stream.
func (s *restorer) node(d *decoder) {
	t := s.t
	old, parent := d.uint32(), d.uint32()
	n := node{parent: nodeID(parent), kind: nodeKind(d.byte()), hasData: d.byte() != 0}
	n.czxid, n.mzxid, n.pzxid, n.ctime, n.mtime, n.owner = d.varint(), d.varint(), d.varint(), d.varint(), d.varint(), d.varint()
	n.version, n.cversion, n.aversion = d.int32(), d.int32(), d.int32()
	acl := d.uvarint()
	name, data := d.take(d.uvarint()), d.take(d.uvarint())
	if d.err != nil {
		return
	}
	id, known := s.acls[acl]
	n.acl, n.nameLen = id, uint32(len(name))
	isRoot := len(s.olds) == 0
	switch {
	case isRoot && (old != uint32(rootID) || parent != 0 || len(name) != 0 || n.kind != kindPersistent),
		!isRoot && (old <= uint32(s.olds[len(s.olds)-1]) || len(name) == 0):
		d.fail("znode %d is out of order", old)
	case bytes.IndexByte(name, '/') >= 0:
		d.fail("znode %d has a slash in its name", old)
	case !known:
		d.fail("znode %d refers to the unknown ACL list %d", old, acl)
	case n.kind == kindFree || n.kind > kindTTL:
		d.fail("znode %d has the invalid kind %d", old, n.kind)
	case n.kind == kindEphemeral && t.sessions[n.owner] == nil:
		d.fail("ephemeral znode %d belongs to the unknown session %#x", old, n.owner)
	case !n.hasData && len(data) != 0:
		d.fail("znode %d is marked as null but has data", old)
	case n.kind == kindTTL && (n.owner <= 0 || n.owner > ttlMax):
		d.fail("znode %d has an invalid TTL of %d ms", old, n.owner)
	case uint64(len(s.olds)) >= math.MaxUint32-2:
		d.fail("too many znodes")
	}
	if d.err != nil {
		return
	}
	s.olds = append(s.olds, nodeID(old))
	at := t.alloc()
	*t.node(at) = n
	t.setBlob(at, makeBlob(string(name), data))
	t.acls.hold(n.acl)
	t.own(at)
	if s.backup != nil && !s.linkEarly(at) {
		d.fail("znode %d has the same name as a sibling", old)
	}
}

// linkEarly adds a znode that was just decoded from a backup to its parent's children, if the
// parent has been decoded already. If all the znode's ancestors are linked too, so that its path is
// known, it also adds the znode to the tree's digest and counters. It returns false if the parent
// already has a child with that name.
func (s *restorer) linkEarly(id nodeID) bool {
	t := s.t
	at := pathInfo{hash: sumRoot, size: 1}
	if id != rootID {
		name := t.name(id)
		i, found := slices.BinarySearch(s.olds[:len(s.olds)-1], t.node(id).parent)
		if !found {
			s.orphans = append(s.orphans, id)
			s.paths = append(s.paths, pathInfo{})
			return true
		}
		parent := nodeID(i) + rootID
		if t.index.find(t, parent, name) != 0 {
			return false
		}
		t.link(parent, id)
		t.index.add(parent, name, id)
		up := s.paths[i]
		if up.size == 0 {
			s.paths = append(s.paths, pathInfo{})
			return true
		}
		at = pathInfo{pathHash(up.hash, name), up.size + 1 + uint32(len(name))}
		if parent == rootID {
			at.size--
		}
	}
	s.paths = append(s.paths, at)
	t.sum(id, at.hash)
	t.count(id, 1, int(at.size))
	return true
}

// bytes estimates the restorer's own memory use, excluding the tree.
func (s *restorer) bytes() int64 {
	return int64(20*len(s.olds) + 4*len(s.orphans) + 16*len(s.acls))
}

// finish links the znodes, recomputes the derived state, and checks that they form a single tree.
func (s *restorer) finish() error {
	t := s.t
	if uint64(len(s.olds)) != s.nodes || len(s.olds) == 0 {
		return fmt.Errorf("%w: znode count is %d, but the header says %d", ErrSnapshot, len(s.olds), s.nodes)
	}
	if s.backup != nil && len(s.orphans) == 0 {
		if uint64(t.live) != s.nodes {
			return fmt.Errorf("%w: only %d of %d znodes can be reached from the root", ErrSnapshot, t.live, s.nodes)
		}
		t.acls.sweep()
		s.findQuotas()
		return nil
	}
	if err := s.linkRest(); err != nil {
		return err
	}
	if err := s.measure(); err != nil {
		return err
	}
	t.acls.sweep()
	s.findQuotas()
	return nil
}

// linkRest links the znodes that are not linked yet.
func (s *restorer) linkRest() error {
	t := s.t
	for id := rootID + 1; id < t.high; id++ {
		if t.node(id).prev != 0 {
			continue // already linked: every linked znode has a non-zero prev link
		}
		i, found := slices.BinarySearch(s.olds, t.node(id).parent)
		parent := nodeID(i) + rootID
		name := t.name(id)
		if !found || t.index.find(t, parent, name) != 0 {
			return fmt.Errorf("%w: znode %q has no parent, or the same name as a sibling", ErrSnapshot, name)
		}
		t.link(parent, id)
		t.index.add(parent, name, id)
	}
	return nil
}

// measure walks the tree from the root, and computes the digest and the counters. Znodes in a cycle
// are unreachable, which the final count detects.
func (s *restorer) measure() error {
	t := s.t
	type step struct {
		id   nodeID
		hash uint64
		size int // length of the path
	}
	// Start the digest and the counters from zero. For a backup, linkEarly has counted some znodes
	// while decoding, but it missed the znodes that arrived before their parents, and those znodes'
	// descendants.
	t.totals = totals{high: t.high, free: t.free, freeCount: t.freeCount, blobBytes: t.blobBytes, sessionSum: t.sessionSum}
	way := []step{{rootID, sumRoot, 0}} // stack from the root to the current znode
	t.walk(rootID, func(id nodeID) bool {
		if id == rootID {
			t.sum(id, sumRoot)
			t.count(id, 1, 1)
			return true
		}
		for way[len(way)-1].id != t.node(id).parent {
			way = way[:len(way)-1]
		}
		up := way[len(way)-1]
		name := t.name(id)
		at := step{id, pathHash(up.hash, name), up.size + 1 + len(name)}
		t.sum(id, at.hash)
		t.count(id, 1, at.size)
		way = append(way, at)
		return true
	})
	if uint64(t.live) != s.nodes {
		return fmt.Errorf("%w: only %d of %d znodes can be reached from the root", ErrSnapshot, t.live, s.nodes)
	}
	return nil
}

// findQuotas builds the quota trie from the limits znodes.
func (s *restorer) findQuotas() {
	t := s.t
	top := t.find(pathQuota)
	if top == 0 {
		return
	}
	t.walk(top, func(id nodeID) bool {
		if t.name(id) == quotaLimits && id != top {
			path := t.path(id)
			if target := quotaTarget(path[:strings.LastIndexByte(path, '/')]); target != "" {
				t.quotas.add(target)
			}
		}
		return true
	})
}
