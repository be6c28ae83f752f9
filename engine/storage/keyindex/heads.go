package keyindex

import "slices"

// heads is a cache that confirms conditions without a lookup: a set of pairs of a key and the id of
// its last record, each hashed to 64 bits. A pair that is absent proves nothing.
//
// Every append that was checked replaces the pair that it names with its own, so the set never holds
// an outdated pair. Any other change of the log empties it.
type heads struct {
	buckets [][headWays]uint64 // chosen by the key; 0 is an empty slot
	count   int
}

const headWays = 16

func pairOf(key Key, id eventID) uint64 { return max(mix(key.lo^uint64(id)), 1) }

func (h *heads) bytes() int64 { return int64(len(h.buckets)) * headWays * 8 }

func (h *heads) bucket(key Key) []uint64 {
	if len(h.buckets) == 0 {
		return nil
	}
	return h.buckets[key.bucket(int64(len(h.buckets)))][:]
}

func (h *heads) has(key Key, id eventID) bool {
	return slices.Contains(h.bucket(key), pairOf(key, id))
}

// replace records that a key's last id has changed. A full bucket admits only one new key in eight,
// so that more keys than slots do not keep evicting each other.
func (h *heads) replace(key Key, old, id eventID) {
	b, pair := h.bucket(key), pairOf(key, id)
	i := slices.Index(b, pairOf(key, old))
	if i < 0 {
		if i = slices.Index(b, 0); i >= 0 {
			h.count++
		} else if b != nil && pair%8 == 0 {
			i = int(pair / 8 % headWays)
		}
	}
	if i >= 0 {
		b[i] = pair
	}
}

// grow replaces a crowded cache with an empty one of twice the size, if the budget allows that. A
// pair does not tell its bucket, so it cannot be moved.
func (h *heads) grow(memory *budget) {
	size := max(2*len(h.buckets), 4)
	if 4*h.count >= 3*headWays*len(h.buckets) && memory.take(int64(size-len(h.buckets))*headWays*8) {
		*h = heads{buckets: make([][headWays]uint64, size)}
	}
}

func (h *heads) reset(memory *budget) {
	memory.used.Add(-h.bytes())
	*h = heads{}
}
