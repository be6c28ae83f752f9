package zkdata

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"

	"cairn/engine/ensemble/jute"
)

// The format of a snapshot (SerializeUtils.serializeSnapshot, DataTree.serialize). Numbers are
// big-endian.
//
//	"ZKSN", version int, dbid long
//	sessions   count int, {id long, timeout int}
//	ACLs       count int, {number long, list}
//	znodes     {path ustring, data buffer, ACL number long, StatPersisted}, parents first;
//	           the root's path is "", and the path "/" ends the list
//	seal       Adler32 of all preceding bytes as long, ustring "/"
//	since 3.6  zxid long, version int, digest long; seal
//	since 3.9  last zxid long; seal
//
// ACL number -1 is the open ACL (world:anyone). Each seal covers everything before it, so checking
// the last seal verifies the whole file.

const (
	snapshotMagic   = "ZKSN"
	snapshotVersion = 2
	openACLs        = -1
	sealBytes       = 8 + 4 + 1
	digestBytes     = 8 + 4 + 8
	tailBytesMax    = 256
)

// SnapshotMagic is the first four bytes of a snapshot.
const SnapshotMagic = snapshotMagic

// ReadSnapshot reads a snapshot up to the end of r. It sets the tree's Zxid to the last zxid that
// ZooKeeper 3.9 stores at the end of the file, or else to the highest zxid of any znode. A caller
// that knows the file's name should use the zxid in that name instead.
//
// If the tree needs more than roughly bytesMax of memory, the error is ErrTooLarge. A bytesMax of 0
// means unlimited.
func ReadSnapshot(r io.Reader, bytesMax int64) (*Tree, error) {
	if bytesMax == 0 {
		bytesMax = math.MaxInt64
	}
	s := newSource(r, bytesMax)
	t := &Tree{nodes: make(map[string]*Node), owned: make(map[int64]map[string]struct{})}
	if magic := s.fixed(4); s.err == nil && string(magic) != snapshotMagic {
		s.fail("unexpected magic %q", magic)
	}
	s.int32() // skip the version and the dbid, as ZooKeeper does
	s.int64()
	for n := s.int32(); n > 0 && s.err == nil; n-- {
		s.int64()
		s.int32()
		t.Sessions++
	}
	t.readNodes(s, readACLs(s))
	t.readEnd(s)
	if s.err != nil {
		return nil, fmt.Errorf("snapshot: %w", s.err)
	}
	t.left = s.left
	return t, nil
}

func readACLs(s *source) map[int64][]jute.ACL {
	lists := map[int64][]jute.ACL{openACLs: jute.OpenACL()}
	for n := s.int32(); n > 0 && s.err == nil; n-- {
		number := s.int64()
		lists[number] = s.acls()
		s.spend(aclBytes)
	}
	return lists
}

func (t *Tree) readNodes(s *source, lists map[int64][]jute.ACL) {
	for s.err == nil {
		path := s.string()
		if s.err != nil || path == "/" {
			break
		}
		n := &Node{Data: s.buffer()}
		acl, known := lists[s.int64()]
		n.ACL = acl
		n.Czxid, n.Mzxid, n.Ctime, n.Mtime = s.int64(), s.int64(), s.int64(), s.int64()
		n.Version, n.Cversion, n.Aversion = s.int32(), s.int32(), s.int32()
		n.Owner, n.Pzxid = s.int64(), s.int64()
		s.spend(nodeBytes)
		if path == "" {
			path = "/"
		}
		switch {
		case s.err != nil:
		case !known:
			s.fail("znode %q refers to an unknown ACL", path)
		case t.nodes[path] != nil:
			s.fail("duplicate znode %q", path)
		case path != "/" && (!wholePath(path) || t.nodes[parentOf(path)] == nil):
			s.fail("znode %q has no parent", path)
		case path == "/" && n.Owner != 0:
			s.fail("the root znode is not persistent")
		}
		t.put(path, n)
		t.Zxid = max(t.Zxid, n.Czxid, n.Mzxid, n.Pzxid)
	}
	if s.err == nil && t.nodes["/"] == nil {
		s.fail("missing root znode")
	}
}

// readEnd reads the rest of the file after the znodes, and verifies the final checksum.
func (t *Tree) readEnd(s *source) {
	if s.err != nil {
		return
	}
	tail, err := io.ReadAll(io.LimitReader(s.r, tailBytesMax+1))
	if err != nil {
		s.cut(err)
		return
	}
	body := len(tail) - sealBytes
	if body < 0 || len(tail) > tailBytesMax || string(tail[body+8:]) != "\x00\x00\x00\x01/" {
		s.fail("missing final checksum (the file is truncated or has trailing data)")
		return
	}
	_, _ = s.sum.Write(tail[:body]) // never fails
	if written := binary.BigEndian.Uint64(tail[body:]); written != uint64(s.sum.Sum32()) {
		s.fail("checksum mismatch (computed %08x, stored %08x)", s.sum.Sum32(), written)
		return
	}
	if zxid := lastZxid(tail); zxid > 0 {
		t.Zxid = zxid
	}
}

// lastZxid returns the zxid that ZooKeeper 3.9 writes at the end of a snapshot, or 0 if there is
// none.
func lastZxid(tail []byte) int64 {
	switch len(tail) {
	case sealBytes + 8 + sealBytes:
		return int64(binary.BigEndian.Uint64(tail[sealBytes:]))
	case sealBytes + digestBytes + sealBytes + 8 + sealBytes:
		return int64(binary.BigEndian.Uint64(tail[sealBytes+digestBytes+sealBytes:]))
	}
	return 0
}

// WriteSnapshot writes a snapshot without sessions. ZooKeeper 3.8 or 3.9 can start from the
// snapshot if it is placed in the data directory as snapshot.<zxid in hex>.
//
// The nodes function is called twice. It must call visit for every znode, parents first and
// starting with the root (path "/"), and must stop when visit returns false.
func WriteSnapshot(w io.Writer, zxid int64, nodes func(visit func(path string, n *Node) bool)) error {
	d := &checksumWriter{w: w, sum: newSource(nil, 0).sum}
	d.b = append(d.b, snapshotMagic...)
	d.b = jute.AppendInt64(jute.AppendInt32(d.b, snapshotVersion), -1) // the dbid that FileTxnSnapLog writes
	d.b = jute.AppendInt32(d.b, 0)
	numbers, lists := numberACLs(nodes)
	d.b = jute.AppendInt32(d.b, int32(len(lists)))
	for i, list := range lists {
		d.b = jute.AppendACLs(jute.AppendInt64(d.b, int64(i+1)), list)
		d.flush(64 << 10)
	}
	first := true
	nodes(func(path string, n *Node) bool {
		if first != (path == "/") {
			d.err = errors.New("the root znode must come first, and only once")
		}
		first = false
		d.b = jute.AppendString(d.b, strings.TrimSuffix(path, "/"))
		d.b = jute.AppendBuffer(d.b, n.Data)
		d.b = jute.AppendInt64(d.b, numbers[aclKey(n.ACL)])
		for _, v := range [...]int64{n.Czxid, n.Mzxid, n.Ctime, n.Mtime} {
			d.b = jute.AppendInt64(d.b, v)
		}
		for _, v := range [...]int32{n.Version, n.Cversion, n.Aversion} {
			d.b = jute.AppendInt32(d.b, v)
		}
		d.b = jute.AppendInt64(jute.AppendInt64(d.b, n.Owner), n.Pzxid)
		d.flush(64 << 10)
		return d.err == nil
	})
	d.b = jute.AppendString(d.b, "/")
	d.seal()
	// Write an empty tree digest, which ZooKeeper does not verify.
	d.b = jute.AppendInt64(jute.AppendInt32(jute.AppendInt64(d.b, 0), 2), 0)
	d.seal()
	d.b = jute.AppendInt64(d.b, zxid)
	d.seal()
	if d.err != nil {
		return fmt.Errorf("write a ZooKeeper snapshot: %w", d.err)
	}
	return nil
}

// aclKey returns a map key for an ACL list.
func aclKey(list []jute.ACL) string { return string(jute.AppendACLs(nil, list)) }

// numberACLs assigns a number to each distinct ACL list other than the open ACL.
func numberACLs(nodes func(visit func(path string, n *Node) bool)) (map[string]int64, [][]jute.ACL) {
	numbers := map[string]int64{aclKey(jute.OpenACL()): openACLs}
	var lists [][]jute.ACL
	nodes(func(_ string, n *Node) bool {
		key := aclKey(n.ACL)
		if _, known := numbers[key]; !known {
			lists = append(lists, n.ACL)
			numbers[key] = int64(len(lists))
		}
		return true
	})
	return numbers, lists
}

// checksumWriter writes the bytes buffered in b and keeps a running checksum of them.
type checksumWriter struct {
	w   io.Writer
	b   []byte
	sum rollingSum
	err error
}

// flush writes the buffer if it holds at least the given number of bytes.
func (d *checksumWriter) flush(least int) {
	if len(d.b) < least || d.err != nil {
		return
	}
	_, _ = d.sum.Write(d.b) // never fails
	_, d.err = d.w.Write(d.b)
	d.b = d.b[:0]
}

// seal writes the checksum, as SnapStream.sealStream does.
func (d *checksumWriter) seal() {
	d.flush(0)
	d.b = jute.AppendString(jute.AppendInt64(d.b, int64(d.sum.Sum32())), "/")
	d.flush(0)
}
