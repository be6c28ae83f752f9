// Package partition implements the rules of one partition, for its leader and its followers:
//
//   - which batches of an idempotent or transactional producer may be appended;
//   - which transactions are open;
//   - which records are acknowledged, and which a consumer may read;
//   - which replicas are in sync;
//   - where a follower truncates its log.
//
// It is pure: no I/O, no clock, no goroutines, no locks. Package replica owns one State per
// partition and is its only caller. This package works on offsets and batch headers, and must not
// depend on how bytes are stored.
package partition
