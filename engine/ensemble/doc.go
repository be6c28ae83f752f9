// Package ensemble runs the raft loop that replicates the znode tree. The loop is a single
// goroutine (type owner) that takes requests from a mailbox, and proposes, appends and applies
// entries. Other goroutines read the tree under a read-write lock.
//
// # The write path
//
//  1. Propose passes the write to the raft loop. A follower forwards it to the leader on an
//     ordered stream (forward.go).
//  2. The leader timestamps the write, and briefly waits for others to batch it with (gather.go).
//  3. The batch is appended to the raft log and flushed (flush.go).
//  4. Each node applies committed entries, taking the write lock once per batch (apply.go). For
//     each entry it changes the tree, queues the watch events, and then calls the done callback.
//     A client therefore receives a watch event before any response that shows the change.
//  5. Subscribers are notified of the whole batch.
//
// Reads run in View. The read lock covers the lookup, the watch registration and the queuing of the
// response.
//
// # Components
//
// In each step the loop handles its messages, advances time, and processes raft's Ready. Safety
// depends on one rule: no vote or acknowledgement is sent before the state it refers to is durable.
// The loop's components have their own state, and share the time and the raft state (type loop).
//
//	writes      in-flight proposals, including those that await a leader or an outcome (held.go)
//	elections   the leader, this node's campaigns (elect.go), leadership transfer (resign.go)
//	sessions    reconnects and, on the leader, session expiry (expiry.go)
//	flushes     raft responses that wait for a log flush
//	snapshots   snapshots and backups, written one at a time
//	reads       waiting read index requests
//	conflicts   a leader that contradicts this node's log (conflict.go)
//	history     elections that may have lost entries, and the reports of losses (history.go)
//
// Other packages make some of the decisions, and the raft loop carries them out:
//
//	membership  joining, rollback detection, raft configuration changes (members.go)
//	repair      diverged trees, and the steps of a restore (digest.go, exchange.go, restore.go)
//	reaper      expiry of sessions, containers and TTL znodes
//
// # Failures and upgrades
//
// During a leader election, writes wait and reads continue. If the node has no leader for longer
// than Config.LeaderlessMax, it disconnects its clients. A node that lags behind the leader's
// in-memory log is sent a snapshot file (install.go). The timeouts grow while nodes are slow
// (pace.go), within the limits that session expiry needs (contact.go).
//
// An ensemble can mix cairn versions. The rules version identifies the semantics with which entries
// are applied. Each node reports the highest version that it supports, and the leader raises the
// tree's version once every member supports it (rules.go). A node stops if it does not support the
// tree's version.
//
// # Rolled-back files
//
// A node may start with an older copy of its files. It therefore compares its log with the other
// voters' logs before it takes part in an election (membership/compare.go). If entries are lost all
// the same, the member that still has them quarantines its log and rejoins (conflict.go).
//
// # Corrupt files
//
// Open repairs corruption from local files where possible (openlog.go). Otherwise the node takes no
// part in raft until other nodes have repaired it (salvage.go, supply.go). While the node runs,
// Verify rereads the files (verify.go), and the raft loop rewrites corrupt files from memory
// (rewrite.go).
//
// This package must not depend on sockets, on the client protocol's framing (see zkserver), or on
// the broker. It is the only package that imports the raft library.
package ensemble
