package keyindex

import (
	"hash/maphash"
	"slices"
)

// entry is one record in a table.
type entry struct {
	key    Key
	id     eventID
	offset int64
	timeMs int64
	prev   int32 // the key's previous entry in the table, or -1
}

const entryBytes = 48

// table holds the entries of the offsets [from, to) in memory. The zero value is empty.
type table struct {
	from, to int64
	logBytes int64 // size of the batches that the entries came from
	frozen   bool  // waits to be written, and no longer changes

	entries []entry // in offset order
	// slots is a hash table with linear probing. A slot holds 1 + the number of a key's last entry.
	// The random seed keeps producers from choosing keys that collide.
	slots []int32
	keys  int
	seed  maphash.Seed
}

// bytes returns the table's memory.
func (t *table) bytes() int64 { return int64(cap(t.entries))*entryBytes + int64(len(t.slots))*4 }

// slot returns the slot that holds a key, or the empty slot for it.
func (t *table) slot(key Key) *int32 {
	mask := uint64(len(t.slots) - 1)
	for i := maphash.Comparable(t.seed, key.lo); ; i++ {
		if s := &t.slots[i&mask]; *s == 0 || t.entries[*s-1].key == key {
			return s
		}
	}
}

// last returns the number of a key's last entry, or -1.
func (t *table) last(key Key) int32 {
	if t.keys == 0 {
		return -1
	}
	return *t.slot(key) - 1
}

// reserve makes room for n more entries. It doubles the capacity, but not beyond the expected final
// number of entries.
func (t *table) reserve(n, expected int) {
	if need := len(t.entries) + n; need > cap(t.entries) {
		t.entries = append(make([]entry, 0, max(need, min(2*need, expected))), t.entries...)
	}
	if 2*(t.keys+n) <= len(t.slots) {
		return
	}
	old, size := t.slots, max(len(t.slots), 2)
	for size < 2*(t.keys+n) {
		size *= 2
	}
	if t.slots = make([]int32, size); old == nil {
		t.seed = maphash.MakeSeed()
	}
	for _, s := range old {
		if s != 0 {
			*t.slot(t.entries[s-1].key) = s
		}
	}
}

// reset empties the table, and makes room for n entries in the memory that it has, if possible.
func (t *table) reset(n int) {
	t.entries, t.keys = t.entries[:0], 0
	size := 2
	for size < 2*n {
		size *= 2
	}
	t.slots = t.slots[:min(size, cap(t.slots))]
	clear(t.slots)
	t.reserve(n, n)
}

// add appends an entry, for which there must be room, and links it to the key's previous entry.
func (t *table) add(e entry) {
	s := t.slot(e.key)
	if e.prev = *s - 1; *s == 0 {
		t.keys++
	}
	t.entries = append(t.entries, e)
	*s = int32(len(t.entries))
}

// history appends the postings that lead to entry i, oldest first.
func (t *table) history(dst []posting, i int32) []posting {
	first := len(dst)
	for ; i >= 0; i = t.entries[i].prev {
		dst = append(dst, posting{t.entries[i].offset, t.entries[i].timeMs})
	}
	slices.Reverse(dst[first:])
	return dst
}

// sorted returns the number of each key's last entry, in the order of the keys. Hashes are uniform,
// so a bucket sort leaves about two keys in each bucket.
func (t *table) sorted() []int32 {
	buckets := int64(t.keys/2 + 1)
	next := make([]int32, buckets+1)
	for _, s := range t.slots {
		if s != 0 {
			next[t.entries[s-1].key.bucket(buckets)+1]++
		}
	}
	for b := range buckets {
		next[b+1] += next[b]
	}
	order := make([]int32, t.keys)
	for _, s := range t.slots {
		if s != 0 {
			b := t.entries[s-1].key.bucket(buckets)
			order[next[b]] = s - 1
			next[b]++
		}
	}
	byKey := func(a, b int32) int { return t.entries[a].key.compare(t.entries[b].key) }
	begin := int32(0)
	for _, end := range next[:buckets] {
		if end-begin > 1 {
			slices.SortFunc(order[begin:end], byKey)
		}
		begin = end
	}
	return order
}
