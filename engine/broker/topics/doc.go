// Package topics owns the log directories of a node. It compares the partitions that the cluster
// metadata (package catalog) assigns to this node with those that are open and those on disk. It
// then opens, creates and deletes replicas, makes them leaders or followers, and runs retention and
// compaction on them.
//
// A single event loop, the Topics goroutine, holds all state (see package mailbox). Opening a
// partition reads the disk, so partitions are opened on other goroutines, a few at a time.
//
// A node never acts on stale metadata. It opens, deletes and leads nothing until Start, which the
// broker calls once its metadata has caught up with a raft read index.
//
// One pure function decides whether a replica's files are kept, copied again, set aside or deleted
// (fate.go).
//
// These rules decide where a replica's log is stored:
//
//   - The metadata names the log directory. If it names none, the replica stays where it was found,
//     and the node reports that directory to the controller (report.go).
//   - If the metadata later names another directory, the replica is closed and starts empty there.
//     If the replica is still in the ISR or ELR, it goes offline instead.
//   - If the log directory is missing or has failed, the replica is offline. It is also offline if
//     its log is missing although the directory's checkpoint lists it. Only a replica that never
//     had a log starts empty.
//   - A partition directory with another topic's id is set aside (renamed), and its data is kept.
//     So is one whose partition has vanished from the metadata (orphans.go).
//
// The node reports its offline replicas to the cluster, so that other nodes lead those partitions.
// A corrupt log is repaired in place (repair.go). A log that is lost, or cannot be repaired in
// place, is recreated empty and copied from the leader, but only once the metadata shows that the
// replica is in neither the ISR nor the ELR.
//
// The package must not elect leaders (the controller does) or depend on the Kafka protocol.
package topics
