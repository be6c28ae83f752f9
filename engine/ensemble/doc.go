// Package ensemble is the owner of the raft loop: one goroutine (a mailbox and a Step) that
// proposes, appends, applies and answers. Beside it stands the tree, under the engine's one
// read-write lock.
//
// # A write
//
//  1. Propose hands it to the owner. A node that does not lead sends it to the leader, in a stream
//     whose order is kept (forward.go).
//  2. The leader stamps its time, and gathers it for a moment with the writes of others
//     (gather.go).
//  3. The entries are appended to the raft log, and flushed together (flush.go).
//  4. Each node applies what is committed under the write lock, once per batch (apply.go). For each
//     entry the tree changes, watches fire into their connections' outboxes, and then the
//     completion is called. So no reply shows a state whose event is not queued before it.
//  5. Subscribers are told of the whole batch.
//
// Reads happen in View, under the read lock. It covers the look-up, the registration of a watch and
// the queueing of the reply.
//
// # The parts
//
// The owner takes what has arrived, lets time pass, and does what raft has ready, in an order that
// safety rests on: nothing is sent before it is on disk where it vouches for that. Its parts have
// state of their own. What they share is the loop: the time of the step, and how the node stands in
// raft.
//
//	writes      proposals on their way; those that wait for a leader, or for their outcome (held.go)
//	elections   who leads and led, when this node stands itself (elect.go), its successor (resign.go)
//	sessions    which connection holds a session, and on the leader when each expires (expiry.go)
//	flushes     answers to other nodes that wait for the disk
//	snapshots   snapshots and backups that are being written, one at a time
//	reads       read indexes that wait
//
// Some rules live in packages of their own, without I/O. They say what is to be done, and the owner
// does it:
//
//	membership  who belongs: joining, promises, the next change of raft's membership (members.go)
//	repair      which tree is wrong, and how a restore goes on (digest.go, exchange.go, restore.go)
//	keeper      which sessions, containers and TTL nodes end
//
// # Other nodes
//
// While there is no leader for the length of an election, writes wait and reads go on. After that
// the clients are sent away. A node that lags beyond the log in memory is brought a snapshot's
// file, and goes on from it (install.go).
//
// Nodes of different builds are one ensemble. Each tells the leader which rules it can run, and the
// leader raises those of the tree once every member can (rules.go). A node that knows fewer rules
// than the tree stops.
//
// # Corrupt files
//
// Open repairs what the node's own disk can (openlog.go). If that is not enough, the node takes no
// part in raft until other nodes have repaired it (salvage.go, supply.go). While the node runs, Verify
// reads the files again (verify.go), and the owner rewrites corrupt ones from memory (rewrite.go).
//
// The package must not know sockets or the client protocol's frames (zkserver does), nor anything
// of the broker. It is the only one that imports the raft library.
package ensemble
