// Package compact is log compaction as Kafka does it (cleanup.policy=compact; Kafka's LogCleaner,
// Cleaner and LogCleanerManager). It decides which log is due and which records stay, and makes one
// pass over a log's segments.
//
// Compaction keeps the latest record of each key and removes the records that a later one has
// replaced. Offsets and their order stay. So does what the log knows of producers and transactions.
//
// A Pass reads sealed segments of a View and writes new segments beside them. Its owner drives it
// in small steps, on one goroutine at a time. The pass does not change the log: the log's own owner
// puts each finished segment in place. The package starts no goroutine, waits only for the disk,
// and reads no clock. It must not know what a topic or a replica is.
//
// # When a log is due
//
// The dirty part of a log begins where the last pass ended (cleaner-offset-checkpoint). It ends
// before the first segment that
//
//   - is the active one,
//   - is not wholly below the last stable offset,
//   - is not wholly on stable storage, or
//   - is younger than min.compaction.lag.ms.
//
// A log is due when the dirty part is larger than min.cleanable.dirty.ratio of the clean and dirty
// parts together, or older than max.compaction.lag.ms.
//
// # What a pass does
//
//  1. It reads the keys of the dirty part into an OffsetMap, as far as they fit.
//  2. It rewrites the segments from the log's start up to that point, and merges small neighbours.
//
// What stays, and what goes:
//
//   - A record goes if the map has a later one with its key, if it has no key, or if its
//     transaction was aborted. After the last offset in the map, every record stays, and no
//     tombstone's time begins.
//   - A tombstone (a record without value) stays for delete.retention.ms after the first pass that
//     kept it as the latest of its key. That time is stored in the batch (KIP-534).
//   - A transaction marker stays for the same time, counted from the first pass that found no
//     record of its transaction left.
//   - The last batch of each producer stays, without records if need be.
//   - The last batch of each segment stays too, because the next segment begins where this one
//     ends.
//
// Exceptions:
//
//   - A batch that cannot be decompressed within the limits stays whole, and its records replace
//     nothing.
//   - While a follower copies the compacted part of the log, tombstones and markers stay longer.
//   - A damaged batch ends the pass.
//   - If the log is cut, the pass ends too: the cut may have removed the very records that replaced
//     others.
package compact
