// Package txn holds the rules of Kafka's transaction coordinator, as Kafka 4.3.1 has them:
//
//   - InitProducerId, AddPartitionsToTxn, AddOffsetsToTxn and EndTxn, in the protocols before and
//     after KIP-890 (part 2): which one a client speaks is in each request;
//   - fencing of older producers (KIP-360), exhausted epochs, timeouts, expiry of ids;
//   - the records in __transaction_state.
//
// A Transactions value holds all transactional ids of one partition of __transaction_state. It is
// pure: Step takes a request and a reading of the clock, and returns effects as data. They are
// answers, records for the log, and markers to be written to the partitions of a transaction.
//
// # The course of a transaction
//
//  1. A change is decided, and its record gathered (Seal). Until that is committed the id has the
//     state before, and nearly everything that asks for it gets CONCURRENT_TRANSACTIONS.
//  2. Committed: the change counts, and the client hears of it.
//  3. After a PrepareCommit or PrepareAbort, the owner sends the Markers. A power cut does not stop
//     that: whoever leads the partition next finds the same record, and sends them again.
//  4. Marked: once all partitions have their marker, the transaction is complete.
//
// Idle ids are evicted from memory when the node's budget is short, and read back from the log on
// demand (evict.go, scan.go).
//
// If an append fails, the owner discards the Transactions and replays the log: the log decides.
//
// The package owns no goroutine. It must not do I/O, read a clock, draw random numbers or lock
// anything. All bytes of requests and records may be hostile.
package txn
