// Package compact implements Kafka's log compaction (cleanup.policy=compact; Kafka's LogCleaner,
// Cleaner and LogCleanerManager). It decides whether a log is due for compaction and which records
// are retained, and runs a pass over the log's segments.
//
// Compaction keeps the latest record of each key and removes the records that it supersedes. It
// preserves offsets, their order, and the log's producer and transaction state.
//
// A Pass reads the sealed segments of a View and writes new segments next to them. The caller
// drives it in small steps, on one goroutine at a time. The pass does not modify the log: the
// goroutine that writes the log swaps in each finished segment. The package starts no goroutines,
// blocks only on disk I/O, and reads no clock. It must not depend on topics or replicas.
//
// # When a log is due
//
// The dirty part of a log starts where the last pass ended (cleaner-offset-checkpoint). It ends
// before the first segment that
//
//   - is the active segment,
//   - is not entirely below the last stable offset,
//   - is not entirely flushed, or
//   - is newer than min.compaction.lag.ms.
//
// A log is due when the dirty part exceeds min.cleanable.dirty.ratio of the clean and dirty parts
// together, or is older than max.compaction.lag.ms.
//
// # What a pass does
//
//  1. It reads the keys of the dirty part into an OffsetMap, until the map is full.
//  2. It rewrites the segments from the start of the log up to that point, and merges small
//     adjacent segments.
//
// These rules decide what is retained:
//
//   - A record is removed if the map has a later offset for its key, if it has no key, or if its
//     transaction was aborted. Beyond the last offset in the map, all records are retained, and no
//     tombstone gets a delete horizon.
//   - A tombstone (a record with a null value) is kept for delete.retention.ms after the first pass
//     that retained it as the latest record of its key. That deadline, the delete horizon, is
//     stored in the batch (KIP-534).
//   - A transaction marker is kept for the same time, counted from the first pass that found no
//     record of its transaction left.
//   - The last batch of each producer is kept, empty if necessary.
//   - The last batch of each segment is kept too, because a segment must end where the next begins.
//
// Exceptions:
//
//   - A batch that cannot be decompressed within the limits is kept unchanged, and its records
//     supersede no others.
//   - While a follower copies the compacted part of the log, tombstones and markers are kept
//     longer.
//   - A retention hold ends the dirty part early, or has the pass keep some records (Work.Spare).
//   - A corrupt batch ends the pass.
//   - A truncation of the log also ends the pass, because it may have removed the records that
//     superseded others.
package compact
