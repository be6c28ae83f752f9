// Package journal is the commit journal of a log directory: a redo log that makes small appends to
// many partitions durable with one write and one flush.
//
// Syncing a segment that has grown costs several device writes, because the file system must commit
// its own metadata too. The journal's two files are written in full when they are created, so a
// commit only overwrites blocks. Only recovery and the scrub read them.
//
// This package has the file format, the two files, and the rule that times commits (Pacer). Package
// seglog decides what is journaled, and when a file may be reused. FORMAT.md here describes the
// format and the crash rules.
//
// The package starts no goroutines and reads no clock. It must not depend on the content of
// segments.
package journal
