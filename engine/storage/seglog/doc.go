// Package seglog stores a partition's log as record batches in segment files, in Apache Kafka's
// formats. Each partition has its own directory. A log directory holds many partition directories
// on one device.
//
// Its purpose is to preserve acknowledged records:
//
//   - Data is on stable storage once Flush has reported it.
//   - After a crash, recovery truncates the log at the first incomplete or invalid batch.
//   - Corruption is detected before it reaches a reader (verify.go), and is reported for repair.
//   - If a device fails or is full, the error is always returned to the caller.
//
// FORMAT.md in this directory describes the file formats, the order of writes, and recovery.
//
// A Log has a single writer: one goroutine owns it, and calls all methods that modify it.
// Readers on any goroutine use a View, which is an immutable snapshot, and Spans, which keep a byte
// range readable. Flushes run on the syncer's goroutines. Small flushes share a write to the
// directory's commit journal instead (journal.go), whose event loop is the package's only timer.
//
// It must not depend on the concepts of producers, transactions or replicas. It stores producer
// state as an opaque blob, and aborted transactions as rows that the caller supplies. The caller
// also decides up to which offset the log may be deleted.
package seglog
