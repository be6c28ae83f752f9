package keyindex

import (
	"encoding/binary"
	"math"

	"cairn/engine/kafka/batch"
)

// CheckPlacement makes Index.Check reject the batch unless all its keys belong in the given
// partition, and returns that rejection. h and records are those of ReadConditions.
//
// An index knows only its own partition, so a condition holds for the whole topic only if each key
// has one partition. Asking the other partitions instead would need a lock across their leaders.
func (c *Conditions) CheckPlacement(h *batch.Header, records []byte, partition, partitions int32) error {
	if c.invalid != nil {
		return nil //nolint:nilerr // Index.Check reports it, and a record may lack its key
	}
	c.invalid = batch.Walk(h, records, func(r *batch.Record) error {
		home := partitionOf(r.Key, partitions)
		if home == partition {
			return nil
		}
		return rejected(int(r.OffsetDelta), "the key belongs in partition %d, not %d: use Java's partitioner, "+
			"which is partitioner=murmur2_random in librdkafka, and name no partition. If another partitioner has placed "+
			"the topic's existing records, keep it instead, and set cairn.key.partitioner=any on the topic", home, partition)
	})
	return c.invalid
}

// partitionOf returns the partition that Kafka's Java client chooses for a key
// (BuiltInPartitioner.partitionForKey).
func partitionOf(key []byte, partitions int32) int32 {
	return int32(murmur2(key)&math.MaxInt32) % partitions
}

// murmur2 is Kafka's Utils.murmur2.
func murmur2(b []byte) uint32 {
	const seed, m = 0x9747b28c, 0x5bd1e995
	h := seed ^ uint32(len(b))
	for ; len(b) >= 4; b = b[4:] {
		k := binary.LittleEndian.Uint32(b) * m
		k ^= k >> 24
		h = (h * m) ^ (k * m)
	}
	if len(b) > 0 {
		var tail [4]byte
		copy(tail[:], b)
		h = (h ^ binary.LittleEndian.Uint32(tail[:])) * m
	}
	h = (h ^ (h >> 13)) * m
	return h ^ (h >> 15)
}
