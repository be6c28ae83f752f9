// Package keyindex finds the records of a key in a partition, and checks the conditions of appends
// (cairn.key.index, cairn.append=conditional). The index is derived from the log. Any part of it
// may be lost at any time, and is then built again.
//
// An Index covers consecutive ranges of offsets, oldest first:
//
//   - Runs are immutable files, sorted by the hash of the key (run.go, FORMAT.md). Runs of similar
//     size are merged (merge.go).
//   - Tables hold the newest entries in memory (table.go). A full table becomes a run.
//
// The leader of a conditional topic adds each batch as it assigns the batch's offsets. All other
// entries are read from the log (catchup.go): when a query or an append needs them, or when there
// are enough for a run. So a follower keeps no table, and a new leader reads at most one run's
// worth of records.
//
// A conditional append takes these steps:
//
//  1. The connection's goroutine decompresses the batch, and hashes its keys and ids
//     (conditions.go). It checks that the keys belong in this partition (placement.go).
//  2. The shard calls Index.Check, which uses only memory: a cache of the keys' last ids
//     (heads.go), the tables, and the runs' Bloom filters.
//  3. If that is not enough, the shard queues the append and calls Index.Await. Another goroutine
//     reads the runs or the log, and wakes the shard, which repeats step 2.
//  4. The shard calls Index.Add, so that the next append is checked against this one.
//
// A Pool bounds the memory of a node's indexes, and runs their disk work through
// mailbox.Runtime.Spawn. It has no goroutine while there is no work. No lock that a shard takes for
// an append is held during I/O. The package must not know who leads, or how requests arrive.
package keyindex
