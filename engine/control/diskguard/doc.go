// Package diskguard detects a disk that has stopped completing I/O, and moves the node's roles to
// healthy nodes. None of its steps needs the disk:
//
//  1. While I/O is in progress, it samples the age of the oldest unfinished operation in the data
//     directory and in each log directory (vfs.Watch).
//  2. Past the timeout, it reports the stall. The node keeps its roles unless package linkguard
//     finds that the other voters are a healthy majority (network.go).
//  3. The node transfers the raft leadership, disconnects its clients, and asks the controller to
//     move its partitions, and with them its coordinators (roles.go).
//  4. It lets its session expire, which moves its tasks. A node that still leads a partition keeps
//     the session, and deletes only its registration as a connector worker.
//  5. Once the disk has worked for a backoff period, or the majority needs the node, it catches up
//     and registers again (policy.go).
//
// Steps 2 to 5 also apply to a node whose raft log has no space while the others go on.
// They apply to a node with a faulty network too.
//
// Safety does not depend on any of this. To the other nodes, a withdrawn node is a partitioned one,
// and writes that complete later are fenced by raft terms and leader epochs.
//
// One event loop owns the state. It has no timer while the node does no I/O, and must never block.
package diskguard
