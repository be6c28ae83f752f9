// Package connect is the connector runtime. It stores the connectors' definitions in the replicated
// tree, places their tasks on nodes, runs and restarts them, and reports their status. The
// connector types implement the contract in package task, and package stored has the layout of the
// znodes.
//
// There is no coordinator. While the cluster has connectors, each node runs one worker goroutine
// (worker.go:reconcile), which repeats these steps whenever the tree changes:
//
//  1. Register the node with an ephemeral znode, and publish the connectors of its cairn.toml.
//  2. Compute the placement of all tasks (placement.go:place). Every node gets the same result from
//     the same tree.
//  3. Claim each single task that falls to this node, by a compare-and-set of its owner znode.
//  4. Start and stop runners, each of which is a goroutine that runs one task (runner.go:run).
//
// A runner waits until package governor admits its task. A single task that lacks memory moves to a
// node that has some (memory.go).
//
// A runner then raises the version of its task's state znode, and each commit checks that version
// (state.go). So a former owner cannot write, even if it does not know that it was replaced.
//
// The runtime keeps each task's account (package ledger). Incidents are stored with the task's
// commits (incidents.go), and a goroutine beside each task watches its backlog (stall.go).
//
// The other status of a task exists only in the memory of its node. Other nodes ask for it over the
// link (peer.go), so that an idle connector writes nothing. Without connectors, the package has no
// goroutine and writes nothing. It does not authorize callers, and must not import any type.
package connect
