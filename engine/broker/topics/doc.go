// Package topics owns the log directories of a node. It compares what the catalog gives this node
// with what is open and what is on disk. Then it opens, creates, leads, retains and deletes
// partitions.
//
// It is a mailbox and a Step. Opening a partition reads the disk; that runs off the owner, a
// limited number at a time.
//
// No node acts on an old catalog. Until Start, which the broker calls after a read index, nothing
// is opened, deleted or led.
//
// Where the log of a replica is:
//
//   - The catalog names the log directory. If it names none, the replica stays where it was found,
//     and the node reports the place (report.go).
//   - If the catalog later names another directory, the replica is closed and starts empty there.
//     If the cluster still counts on its old log, the replica is offline instead.
//   - If the log directory is missing or has failed, the replica is offline. So is one whose log is
//     missing although the directory's checkpoint knows it. Only a replica that never had a log
//     starts empty.
//   - A partition directory with another topic's id is set aside, and its data is kept.
//
// The node reports its offline replicas to the cluster, so that other nodes lead them. A corrupt log
// is repaired in place (repair.go). A lost log, or one that cannot be repaired so, starts again,
// empty, and is copied from its leader. That waits until the catalog says that the replica is
// neither in sync nor eligible to lead.
//
// The package must not decide who leads (the controller does) or know Kafka's protocol.
package topics
