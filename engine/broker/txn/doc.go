// Package txn implements the state machine of Kafka's transaction coordinator, following Kafka
// 4.3.1:
//
//   - InitProducerId, AddPartitionsToTxn, AddOffsetsToTxn and EndTxn, both before and after part 2
//     of KIP-890. Each request says which protocol version its client uses;
//   - producer fencing (KIP-360), epoch exhaustion, transaction timeouts and the expiry of ids;
//   - the records in __transaction_state.
//
// A Transactions value holds all transactional ids of one partition of __transaction_state. Step
// takes a request and the current time, and returns the effects as data: responses, records for the
// log, and markers for the partitions of a transaction. The caller, package coordinator, carries
// them out.
//
// # State changes
//
//  1. Step decides on a change and queues its record, which the coordinator appends (Seal).
//     Until the record is committed, the id keeps its old state, and most other requests for it are
//     delayed or get CONCURRENT_TRANSACTIONS.
//  2. The coordinator calls Committed. The change takes effect, and the client gets its response.
//  3. After a PrepareCommit or PrepareAbort, the coordinator sends the Markers. If it crashes, the
//     next leader of the partition finds the same record and sends them again.
//  4. The coordinator calls Marked. Once all partitions have a marker, the transaction completes.
//     For a transform, the record of that change shares the next append (deferred.go).
//
// Idle ids are evicted from memory when the node's memory budget runs low, and are read back from
// the log on demand (evict.go, scan.go).
//
// If an append fails, the coordinator discards the Transactions value and rebuilds it from the log.
//
// The package is pure: it must not start goroutines, do I/O, read a clock, generate random numbers
// or take locks. It treats all bytes of requests and records as untrusted.
package txn
