// Package setup lets the owner of new machines form a cluster with only a browser.
//
// An unclaimed machine runs a [Server] instead of a node. The machine whose page the owner has
// opened is the coordinator:
//
//  1. It validates the owner's order (order.go).
//  2. It reserves all selected machines, in the order of their fingerprints. Of two simultaneous
//     owners, one thus gets all of its machines, and the other gets none (coordinate.go).
//  3. It stores the plan, and then its own cairn.toml (store.go). Its node starts.
//  4. It sends the settings to the other machines, and configures the cluster (finish.go). Until
//     the owner leaves, its page shows the progress to the browser that has the order's token.
//
// After a reset that keeps the settings, only step 4 remains (kept.go).
//
// # Power cuts
//
// A machine is claimed exactly if it has a cairn.toml, which one rename creates. Reservations are
// only in memory. A plan without its cairn.toml is deleted at the next boot. With it, step 4
// resumes: each machine keeps its certificate until it is claimed, so the owner's selection stays
// valid.
//
// A claim with encryption is stored only once the data partition is encrypted (encryption.go).
//
// The rules for claims are pure (gate.go). A Server owns its listeners and two goroutines, which
// end with Close. The package reaches the node only through [Node].
package setup
