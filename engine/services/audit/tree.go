package audit

import (
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"sort"

	"golang.org/x/mod/sumdb/tlog"
)

// Errors of proofs.
var (
	ErrMismatch = errors.New("the records do not match the audit tree")
	ErrExpired  = errors.New("the records have expired or were deleted")
	ErrNoLeaf   = errors.New("the checkpoint covers no such record")
)

// errStop ends a Read early.
var errStop = errors.New("stop reading")

// Read calls visit with the leaf of each committed record at or after an offset, in order. The leaf is
// borrowed until visit returns. An error from visit ends the read, and is returned.
type Read func(from int64, visit func(offset int64, leaf []byte) error) error

// Subtree is the complete subtree of the 2^Level leaves from Index on.
type Subtree struct {
	Level int
	Index int64
	// Offset is the offset of its first record.
	Offset int64
	Hash   tlog.Hash
}

func (s Subtree) end() int64 { return s.Index + 1<<s.Level }

// Tree is a Merkle tree. The zero value is empty.
type Tree struct {
	// Subtrees hold all leaves, in order.
	Subtrees []Subtree
	// Start is the index of the first leaf whose record is retained. No subtree spans it.
	Start int64
}

// Size returns the number of leaves.
func (t *Tree) Size() int64 {
	if len(t.Subtrees) == 0 {
		return 0
	}
	return t.Subtrees[len(t.Subtrees)-1].end()
}

// Root returns the root hash.
func (t *Tree) Root() tlog.Hash {
	root, _ := tlog.TreeHash(t.Size(), t) // it needs only unions of the subtrees
	return root
}

// Frontier returns the fewest subtrees that hold all leaves: one for each set bit of the size.
func (t *Tree) Frontier() (list []Subtree) {
	for _, s := range t.Subtrees {
		list = push(list, s, func(Subtree) bool { return true })
	}
	return list
}

// push appends a subtree, and merges it with its left siblings for as long as the parent is allowed.
func push(list []Subtree, s Subtree, allowed func(parent Subtree) bool) []Subtree {
	for len(list) > 0 {
		left := list[len(list)-1]
		parent := Subtree{Level: s.Level + 1, Index: left.Index, Offset: left.Offset}
		if left.Level != s.Level || left.Index>>left.Level&1 != 0 || !allowed(parent) {
			break
		}
		parent.Hash = tlog.NodeHash(left.Hash, s.Hash)
		list, s = list[:len(list)-1], parent
	}
	return append(list, s)
}

// level returns the lowest level at which the retained leaves fill at most so many subtrees.
func (t *Tree) level(subtrees int) int {
	return bits.Len64(uint64(max(t.Size()-t.Start-1, 0) / int64(subtrees)))
}

// merger returns the rule for push that keeps the list short.
func (t *Tree) merger(subtrees int) func(Subtree) bool {
	start, level := t.Start, t.level(subtrees)
	return func(parent Subtree) bool {
		return parent.end() <= start || parent.Index >= start && parent.Level <= level
	}
}

func (t *Tree) append(offset int64, leaf tlog.Hash, subtrees int) {
	t.Subtrees = push(t.Subtrees, Subtree{Index: t.Size(), Offset: offset, Hash: leaf}, t.merger(subtrees))
}

// compact merges the subtrees that have become too small, or whose records are deleted.
func (t *Tree) compact(subtrees int) {
	var list []Subtree
	allowed := t.merger(subtrees)
	for _, s := range t.Subtrees {
		list = push(list, s, allowed)
	}
	t.Subtrees = list
}

// containing returns the position in the list of the subtree that holds a leaf.
func (t *Tree) containing(index int64) int {
	return sort.Search(len(t.Subtrees), func(i int) bool { return t.Subtrees[i].end() > index })
}

// from returns the position of the first retained subtree that begins at or after an offset.
func (t *Tree) from(offset int64) int {
	return sort.Search(len(t.Subtrees), func(i int) bool { return t.Subtrees[i].Index >= t.Start && t.Subtrees[i].Offset >= offset })
}

// split replaces the subtree at a position with smaller ones, by reading its records. A new subtree
// begins at each leaf for which boundary returns true.
func (t *Tree) split(i int, read Read, boundary func(index, offset int64, leaf []byte) bool) error {
	whole := t.Subtrees[i]
	if whole.Index < t.Start {
		return ErrExpired
	}
	var parts Tree
	index, floor, last := whole.Index, whole.Index, whole.Offset
	err := read(whole.Offset, func(offset int64, leaf []byte) error {
		if boundary(index, offset, leaf) {
			floor = index
		}
		parts.Subtrees = push(parts.Subtrees, Subtree{Index: index, Offset: offset, Hash: tlog.RecordHash(leaf)}, func(p Subtree) bool { return p.Index >= floor })
		if index, last = index+1, offset; index == whole.end() {
			return errStop
		}
		return nil
	})
	if err != nil && !errors.Is(err, errStop) {
		return err
	}
	if index != whole.end() || parts.Frontier()[0].Hash != whole.Hash {
		return fmt.Errorf("%w between the offsets %d and %d", ErrMismatch, whole.Offset, last)
	}
	t.Subtrees = slices.Concat(t.Subtrees[:i], parts.Subtrees, t.Subtrees[i+1:])
	return nil
}

// splitAt makes sure that no subtree spans an index.
func (t *Tree) splitAt(at int64, read Read) error {
	i := t.containing(at)
	if i == len(t.Subtrees) || t.Subtrees[i].Index == at {
		return nil
	}
	return t.split(i, read, func(index, _ int64, _ []byte) bool { return index == at })
}

// ReadHashes implements tlog.HashReader, for the subtrees and their unions.
func (t *Tree) ReadHashes(indexes []int64) ([]tlog.Hash, error) {
	hashes := make([]tlog.Hash, len(indexes))
	for i, stored := range indexes {
		level, n := tlog.SplitStoredHashIndex(stored)
		first, end := t.containing(n<<level), t.containing((n+1)<<level)
		union := (&Tree{Subtrees: t.Subtrees[first:end]}).Frontier()
		if len(union) != 1 || union[0].Level != level {
			return nil, ErrExpired
		}
		hashes[i] = union[0].Hash
	}
	return hashes, nil
}

// Inclusion is the proof that a record is in a tree.
type Inclusion struct {
	Index  int64
	Leaf   []byte
	Hashes []tlog.Hash
}

// ProveRecord returns the proof that the record at an offset is among the first size leaves. The error
// wraps ErrNoLeaf, ErrExpired, ErrMismatch, or an error of read.
func (t *Tree) ProveRecord(offset, size int64, read Read) (Inclusion, error) {
	proof, finer := Inclusion{Index: -1}, *t
	i := sort.Search(len(t.Subtrees), func(i int) bool { return t.Subtrees[i].Offset > offset }) - 1
	if i < 0 || size > t.Size() {
		return proof, ErrNoLeaf
	}
	err := finer.split(i, read, func(index, at int64, leaf []byte) bool {
		if at == offset {
			proof.Index, proof.Leaf = index, slices.Clone(leaf)
		}
		return at == offset || index == proof.Index+1
	})
	if err == nil && (proof.Index < 0 || proof.Index >= size) {
		err = ErrNoLeaf
	}
	if err == nil {
		err = finer.splitAt(size, read)
	}
	if err == nil {
		proof.Hashes, err = tlog.ProveRecord(size, proof.Index, &finer)
	}
	return proof, err
}

// ProveConsistency returns the proof that the tree of the first size leaves extends the tree of the
// first old leaves. Its errors are those of ProveRecord.
func (t *Tree) ProveConsistency(old, size int64, read Read) ([]tlog.Hash, error) {
	if old < 1 || old > size || size > t.Size() {
		return nil, ErrNoLeaf
	}
	finer := *t
	for _, at := range [...]int64{old, size} {
		if err := finer.splitAt(at, read); err != nil {
			return nil, err
		}
	}
	return tlog.ProveTree(size, old, &finer)
}
