package vfs

import (
	"math"
	"slices"
	"syscall"
)

const (
	// memBlock is the unit of space allocation and of mappings. It is the page size of most
	// machines.
	memBlock = 4096
	// memFileMax is the maximum file size, so that a wrong offset cannot exhaust memory. Exceeding
	// it yields EFBIG, as on Linux.
	memFileMax = math.MaxInt32 / memBlock * memBlock
)

// memNode is the inode of a directory or a file. It holds both the current state and the durable
// state.
type memNode struct {
	id       uint64
	dir      bool
	device   *memDevice
	opens    int  // number of open files, mappings and locks
	unlinked bool // the name has been removed
	locked   bool

	// Directory fields. Invariant: applying all of pendingNames to the durable map yields the names
	// map.
	names        map[string]*memNode
	durable      map[string]*memNode
	pendingNames []nameOp

	// File fields. Invariants:
	//
	//   - Applying all pending changes to the synced slice yields the data slice.
	//   - cap(data) is a multiple of memBlock.
	//   - The bytes between len(data) and cap(data) are zero.
	//
	// A reader of a mapping may use the data slice without the lock, so truncation allocates a new
	// array instead of reusing the truncated bytes.
	data    []byte
	synced  []byte
	pending []dataOp
	blocks  blockSet
}

// nameOp is a directory change that is not durable yet: a name is removed, added, or both (a rename
// within the directory). For a rename between directories, each directory has a nameOp whose peer
// field points to the other directory.
type nameOp struct {
	removed, added string
	node           *memNode
	peer           *memNode
	transaction    uint64
}

func (op nameOp) apply(names map[string]*memNode) {
	if op.removed != "" {
		delete(names, op.removed)
	}
	if op.added != "" {
		names[op.added] = op.node
	}
}

// dataOp is one change to a file that is not durable yet: bytes written at an offset, or a new
// length.
type dataOp struct {
	truncate bool
	at       int64 // offset of the bytes, or the new length
	bytes    []byte
}

func (op dataOp) apply(image []byte) []byte {
	if op.truncate {
		return resize(image, op.at)
	}
	if end := op.at + int64(len(op.bytes)); end > int64(len(image)) {
		image = resize(image, end)
	}
	copy(image[op.at:], op.bytes)
	return image
}

// resize truncates b to size, or extends it with zeros.
func resize(b []byte, size int64) []byte {
	if size <= int64(len(b)) {
		return b[:size]
	}
	return append(b, make([]byte, size-int64(len(b)))...)
}

func (n *memNode) info(base string) Info {
	if n.dir {
		return Info{Name: base, IsDir: true}
	}
	return Info{Name: base, Size: int64(len(n.data))}
}

func (n *memNode) change(op nameOp) {
	op.apply(n.names)
	n.pendingNames = append(n.pendingNames, op)
}

// commitNames makes the given number of pending directory changes durable, oldest first. For a
// rename between directories, it also commits the other directory's changes up to and including
// that rename, because the journal is written in order.
func (n *memNode) commitNames(upto int) {
	ops := n.pendingNames[:upto]
	n.pendingNames = slices.Clone(n.pendingNames[upto:])
	for _, op := range ops {
		op.apply(n.durable)
	}
	for _, op := range ops {
		if op.peer == nil {
			continue
		}
		if i := op.peer.findTransaction(op.transaction); i >= 0 {
			op.peer.commitNames(i + 1)
		}
	}
}

func (n *memNode) findTransaction(id uint64) int {
	return slices.IndexFunc(n.pendingNames, func(op nameOp) bool { return op.transaction == id })
}

// write writes as much of p at off as the device has space for, and returns the number of bytes
// written.
func (n *memNode) write(p []byte, off int64) (written int, err error) {
	end := off + int64(len(p))
	if off > memFileMax-int64(len(p)) {
		return 0, syscall.EFBIG
	}
	if reserved := n.reserve(off, end); reserved < end {
		p, err = p[:reserved-off], syscall.ENOSPC
	}
	if len(p) > 0 {
		n.grow(off + int64(len(p)))
		copy(n.data[off:], p)
		n.pending = append(n.pending, dataOp{at: off, bytes: slices.Clone(p)})
	}
	return len(p), err
}

// reserve allocates blocks for [off, end) in order until the device is full, and returns the offset
// reached.
func (n *memNode) reserve(off, end int64) int64 {
	for b := off / memBlock; b < roundBlocks(end)/memBlock; b++ {
		if n.blocks.has(b) {
			continue
		}
		if n.device.free() == 0 {
			return max(off, b*memBlock)
		}
		n.device.used += memBlock * n.blocks.set(b, b+1)
	}
	return end
}

// truncate sets the length and frees the blocks beyond it, including preallocated blocks. Growing
// allocates no blocks: the new range is sparse.
func (n *memNode) truncate(size int64) error {
	switch {
	case size > memFileMax:
		return syscall.EFBIG
	case size > int64(len(n.data)):
		n.grow(size)
	case size < int64(len(n.data)):
		n.data = append(make([]byte, 0, roundBlocks(size)), n.data[:size]...)
	}
	n.device.used -= memBlock * n.blocks.cut(roundBlocks(size)/memBlock)
	n.pending = append(n.pending, dataOp{truncate: true, at: size})
	return nil
}

// preallocate allocates all blocks of a range, or none if they do not fit.
func (n *memNode) preallocate(off, length int64) error {
	if off > memFileMax-length {
		return syscall.EFBIG
	}
	first, end := off/memBlock, roundBlocks(off+length)/memBlock
	need := n.blocks.missing(first, end)
	if need > n.device.free() {
		return syscall.ENOSPC
	}
	n.device.used += memBlock * n.blocks.set(first, end)
	return nil
}

// grow makes the data at least size long.
func (n *memNode) grow(size int64) {
	if size <= int64(len(n.data)) {
		return
	}
	if size > int64(cap(n.data)) {
		capacity := roundBlocks(max(size, min(2*int64(cap(n.data)), memFileMax)))
		n.data = append(make([]byte, 0, capacity), n.data...)
	}
	n.data = n.data[:size]
}

// sync makes data and length durable.
func (n *memNode) sync() {
	for _, op := range n.pending {
		n.synced = op.apply(n.synced)
	}
	n.pending = nil
}

// syncTree makes the node and everything below it durable, as far as they are on the device.
func (n *memNode) syncTree(device *memDevice) {
	if n.device == device {
		n.sync()
		n.commitNames(len(n.pendingNames))
	}
	for _, child := range n.names {
		child.syncTree(device)
	}
}

// free releases the node's blocks once it is unlinked and no longer open.
func (n *memNode) free() {
	if !n.unlinked || n.opens > 0 {
		return
	}
	n.device.used -= memBlock * n.blocks.cut(0)
}

// free returns the number of free blocks on the device.
func (d *memDevice) free() uint64 {
	if d.capacity == 0 {
		return math.MaxUint64
	}
	return (d.capacity - min(d.capacity, d.used)) / memBlock
}

func roundBlocks(n int64) int64 { return (n + memBlock - 1) / memBlock * memBlock }

// blockSet is a bitmap of the allocated blocks of a file.
type blockSet struct {
	words []uint64
}

func (s *blockSet) has(block int64) bool {
	w := block / 64
	return w < int64(len(s.words)) && s.words[w]&(1<<(block%64)) != 0
}

func (s *blockSet) missing(first, end int64) (n uint64) {
	for b := first; b < end; b++ {
		if !s.has(b) {
			n++
		}
	}
	return n
}

// set adds the blocks [first, end) and returns how many were new.
func (s *blockSet) set(first, end int64) (n uint64) {
	if words := (end + 63) / 64; words > int64(len(s.words)) {
		s.words = append(s.words, make([]uint64, words-int64(len(s.words)))...)
	}
	for b := first; b < end; b++ {
		if !s.has(b) {
			s.words[b/64] |= 1 << (b % 64)
			n++
		}
	}
	return n
}

// cut removes the given block and all later blocks from the set, and returns how many it removed.
func (s *blockSet) cut(first int64) (n uint64) {
	for b := first; b < int64(len(s.words))*64; b++ {
		if s.has(b) {
			s.words[b/64] &^= 1 << (b % 64)
			n++
		}
	}
	s.words = s.words[:min(int64(len(s.words)), (first+63)/64)]
	return n
}
