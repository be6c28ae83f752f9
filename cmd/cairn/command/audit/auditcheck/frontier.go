package auditcheck

import (
	"math/bits"
	"slices"

	"golang.org/x/mod/sumdb/tlog"
)

// frontier is the right edge of a tree: the root of one complete subtree for each set bit of the size,
// the largest first.
type frontier struct {
	size   int64
	hashes []tlog.Hash
}

func frontierOf(size int64, hashes []tlog.Hash) (frontier, bool) {
	return frontier{size, slices.Clone(hashes)}, bits.OnesCount64(uint64(size)) == len(hashes)
}

// add appends a complete subtree. The size must be a multiple of its 2^level leaves.
func (f *frontier) add(level int, hash tlog.Hash) {
	for n := f.size >> level; n&1 == 1; n >>= 1 {
		last := len(f.hashes) - 1
		hash, f.hashes = tlog.NodeHash(f.hashes[last], hash), f.hashes[:last]
	}
	f.hashes, f.size = append(f.hashes, hash), f.size+1<<level
}

func (f *frontier) root() tlog.Hash {
	// TreeHash asks for exactly these subtrees, in this order.
	root, _ := tlog.TreeHash(f.size, tlog.HashReaderFunc(func([]int64) ([]tlog.Hash, error) { return f.hashes, nil }))
	return root
}
