// Package coordinator runs a node's group coordinator and transaction coordinator. They serve the
// partitions of __consumer_offsets and __transaction_state that the node leads. Each coordinator is
// one event loop (type owner) that receives messages through a mailbox. For each partition it keeps
// a shard: an instance of the state machine in package group or txn.
//
// A request runs on its shard immediately, and produces records for the log:
//
//   - Records that are produced while an append is in flight are batched into the next append.
//   - A response is sent once the high watermark has passed its records.
//   - If an append fails, the coordinator discards the shard, tells all waiting clients to retry,
//     and reloads the partition. The append then counts only if it reached the log.
//
// When the node becomes the leader of a partition, the coordinator reads it from the start, in
// chunks and on a separate goroutine. Until that is done, requests get
// COORDINATOR_LOAD_IN_PROGRESS.
//
// The mailbox's runtime provides the event loop's goroutine. The package depends on neither sockets
// nor the cluster metadata: package broker passes in leadership changes, topic deletions and
// settings. Client ids, member metadata and log records are untrusted, and limits.Group bounds
// their size.
package coordinator
