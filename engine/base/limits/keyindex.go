package limits

// ConditionalRecordsMax is the most records that a batch for a topic with conditional appends may
// have. Their conditions are kept in memory until the batch is written.
const ConditionalRecordsMax = 1 << 15

// KeyOffsetsMax is the most offsets that one query of a key index returns.
const KeyOffsetsMax = 1000

// KeyIndex bounds the key indexes of one node. The sizes in bytes are for all partitions together.
type KeyIndex struct {
	// RunRecords and RunLogBytes are the number of records, and their size in the log, at which a
	// partition's newest entries are written to a file. They bound what a restart reads again.
	RunRecords, RunLogBytes int64
	// TableBytes bounds the entries that are not in a file yet. The largest table is written when
	// half of it is used. Conditional appends wait when all of it is used.
	TableBytes int64
	// HeadBytes bounds the cache of the keys' last ids, and FilterBytes the Bloom filters. Beyond
	// them, lookups read more pages.
	HeadBytes, FilterBytes int64
}

// KeyIndexOf returns the limits for a node with the given memory: 14.5 MiB from 256 MiB on, and a
// quarter of that at 64 MiB.
func KeyIndexOf(memory uint64) KeyIndex {
	quarters := int64(clamp(memory/(64<<20), 1, 4))
	return KeyIndex{
		RunRecords: quarters << 13, RunLogBytes: 64 << 20,
		TableBytes: quarters << 20, HeadBytes: quarters << 21, FilterBytes: quarters * 640 << 10,
	}
}
