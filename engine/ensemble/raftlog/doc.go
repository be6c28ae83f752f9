// Package raftlog stores the ensemble's raft log and snapshots on a disk that may lose power at any
// moment. It wraps github.com/tidwall/wal (the WAL library), whose records have no checksum, and
// whose Open mistakes a zero-filled tail for records and fails on a torn tail. This package adds:
//
//   - a typed frame with a checksum and a sequence number for every record
//   - validation and repair of the segments before the library opens them
//   - directory flushes that make new files durable
//   - a permanent failure state after the first I/O error
//
// FORMAT.md describes the file formats, the assumptions about the disk, the write order, recovery
// and the repair of corruption.
//
// The package starts no goroutines. Append, MarkSnapshot and SnapshotWriter run on their callers'
// goroutines. Flush runs on the device's syncer, and is the only method that uses the library
// between Open and Close. The package must not interpret entries or import the raft library.
package raftlog
