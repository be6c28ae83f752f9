// Package replica owns the partitions of a node. A shard is a mailbox and a Step that owns the
// rules (partition.State) and the log (seglog.Log) of many partitions. There is one shard for each
// CPU, and none per partition, so that an idle partition costs no goroutine and no timer. After
// each change the shard publishes an immutable View, which fetches read without asking the shard.
//
// How an append goes:
//
//  1. The shard validates and stamps the batch, and writes it together with its neighbours.
//  2. It parks the request and asks the syncer for a flush.
//  3. It answers when the flush has ended and, with acks=all, when every in-sync replica vouches
//     for the batch.
//
// A fetch that finds no records is parked as a Waiter until the View changes.
//
// How a follower copies (copy.go):
//
//  1. It asks its leader for records from its Position.
//  2. The leader's View answers with the next records, or says where the two logs part.
//  3. The follower appends the records or cuts its log, and flushes.
//  4. Its View says up to which offset it vouches for its log, because that much is on stable
//     storage. The leader is told.
//
// A follower refuses records if its leader has meanwhile removed tombstones or markers that the
// follower never received (purge.go). Package topics then has it copied again.
//
// The leader's high watermark depends only on what followers vouch for, never on the offset from
// which they fetch. Other packages carry the questions and the answers.
//
// At every tick, a leader checks the partitions for whose end some in-sync replica has not vouched
// in the current epoch. If the replica stays silent too long, the leader proposes an ISR without
// it. After that, or when all have vouched, the partition costs nothing.
//
// The package starts no goroutine of its own; package mailbox does. It must not know topic settings
// or the catalog: package topics tells it what to open and when to lead.
package replica
