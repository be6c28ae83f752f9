package catalog

import "unicode/utf16"

// PartitionFor returns the partition of an internal topic that stores a group id or transactional
// id, or -1 if t is nil. It uses Kafka's formula, so that tools look in the right partition:
// abs(id.hashCode()) mod the partition count. Java's hash is computed over UTF-16 code units, and
// the absolute value of the smallest int is 0 (Utils.abs).
func (t *Topic) PartitionFor(id string) int32 {
	if t == nil || len(t.Partitions) == 0 {
		return -1
	}
	var h int32
	for _, r := range id {
		if r < 0x10000 {
			h = 31*h + r
			continue
		}
		high, low := utf16.EncodeRune(r)
		h = 31*(31*h+high) + low
	}
	if h == -1<<31 {
		h = 0
	}
	return max(h, -h) % int32(len(t.Partitions))
}
