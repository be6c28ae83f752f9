// Package znode implements ZooKeeper's data tree as a pure, deterministic state machine: znodes,
// sessions and ephemerals, with the semantics of Apache ZooKeeper 3.9.5. Each replicated Entry is
// one request, with the leader's timestamp and the requester's credentials. Apply validates the
// entry and changes the tree. All servers that apply the same entries get the same tree, results
// and change events.
//
// Every entry consumes one zxid, even if it fails. A session's id is derived from the zxid that
// created it. The package does no I/O, reads no clock, starts no goroutine and takes no lock. The
// ensemble applies entries under its write lock, and reads the tree under its read lock.
//
// In this package, "node" in an identifier means a znode, and NodeID means a server's id.
//
// # Memory layout
//
// A million znodes must fit on a small machine, so the tables avoid pointers. Znodes are fixed-size
// records in chunks, identified by 32-bit ids and linked by id to their parent, first child and
// siblings. One hash table maps (parent, name) to an id, so no name is stored twice and no znode
// has a map of children. ACL lists are interned.
//
// A znode's only pointer is an immutable string that holds its name and data. A reader may
// therefore keep returned data after releasing the lock, and a snapshot shares it with the tree.
//
// # Snapshots
//
// Cut opens a copy-on-write view of the tree. From then on, the first change to a znode saves its
// old state, unless the Cut has already encoded that znode. The Cut is read in bounded chunks
// between applied entries, and yields the exact tree at the entry at which it was opened.
package znode
