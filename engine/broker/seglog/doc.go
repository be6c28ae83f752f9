// Package seglog is the log of a partition: record batches in segment files of Apache Kafka's
// formats. Each partition has a directory of its own. A log directory holds many of them, on one
// device.
//
// It exists to keep what was acknowledged:
//
//   - What a Flush has reported is on stable storage.
//   - After a crash, recovery cuts the log at the first batch that is not whole.
//   - Corruption is detected before a reader gets it (verify.go), and reported for repair.
//   - If a device fails or is full, the caller gets the error; nothing hides it.
//
// FORMAT.md beside this file has the byte diagrams, the order of writes and the recovery.
//
// A Log has one writer, its owner. The owner's goroutine calls all methods that change the Log.
// Readers on any goroutine use a View, which is an immutable snapshot, and Spans, which keep their
// bytes readable. Flushes run on the syncer's goroutines. The package starts no goroutine and no
// timer, and reads no clock.
//
// It must not know what a producer, a transaction or a replica is. It stores producer state as an
// opaque blob, and aborted transactions as rows that the caller gives it. The caller also says up
// to where the log may be deleted.
package seglog
