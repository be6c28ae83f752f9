// Package replica owns the partitions of a node. They are spread over shards. A shard is an event
// loop (see package mailbox) that owns the state (partition.State) and the log (seglog.Log) of many
// partitions. There is one shard per CPU rather than one per partition, so that an idle partition
// needs no goroutine and no timer. After each change the shard publishes an immutable View, which
// fetch requests read without involving the shard.
//
// An append takes these steps:
//
//  1. The shard validates the batch, assigns its offsets, and writes it with other queued batches.
//  2. It holds the request and asks the syncer for a flush.
//  3. It completes the request when the flush has finished and, with acks=all, when every in-sync
//     replica has reported the batch as durable.
//
// In a topic with conditional appends, step 1 also checks the batch against the partition's key
// index. If that needs the disk, the append waits while another goroutine reads it (keys.go).
//
// A fetch that finds no records registers a Waiter, which is woken when the View changes.
//
// A follower replicates in these steps (copy.go):
//
//  1. It fetches from its leader, starting at its Position.
//  2. The leader's View returns the next records, or the point at which the two logs diverge.
//  3. The follower appends the records or truncates its log, and flushes.
//  4. It publishes its new durable offset in its View, and the offset is reported to the leader.
//
// A follower rejects records if the leader has since purged tombstones or markers that the follower
// never received (purge.go). Package topics then has the replica copied again from scratch.
//
// A follower does not truncate records that may be committed (diverged.go). Package topics first
// causes an election, or sets them aside.
//
// The leader's high watermark depends only on the durable offsets that followers report, never on
// their fetch offsets. Other packages transport the requests and responses.
//
// On every tick, a leader checks the partitions in which an in-sync follower has not reported the
// log end offset as durable in the current epoch. If the follower lags for too long, the leader
// proposes an ISR without it. After that, or once all followers have caught up, the partition needs
// no more ticks.
//
// The package starts no goroutines itself; package mailbox does. It must not depend on topic
// settings or the cluster metadata: package topics tells it what to open and when to lead.
package replica
