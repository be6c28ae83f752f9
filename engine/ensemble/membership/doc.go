// Package membership manages the members of the ensemble. It decides how a node with an empty
// directory joins, which disk owns each raft id, whether a disk has lost entries that it
// acknowledged, and which raft configuration change comes next. A "disk" here is one node's
// ensemble directory, identified by a random name.
//
// No machine becomes a member unasked: consent.go has the rules.
//
// The ensemble's raft loop passes incoming messages and the current time to Members, always from
// the same goroutine. Members returns an Action for the loop to carry out: propose an entry, change
// raft's membership, start raft, or stop. Requests to other nodes are sent through Deps.Request,
// and their responses are passed to Members.HandleResponse.
//
// The package maintains one file, member.json (see Disk and FORMAT.md). It must not depend on the
// raft library, the log's format or the messages between nodes.
package membership
