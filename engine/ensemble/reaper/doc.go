// Package reaper decides, on the ensemble's leader, when to expire client sessions, containers and
// TTL znodes. It also expires a silent node's own session, which owns the ephemeral znodes that
// announce the node to the cluster (its registration). The package only returns entries to propose.
// The entries are validated again when they are applied, and a lost proposal is repeated.
//
// The package is pure. The ensemble's raft loop passes in the time and events, and Step returns a
// bounded number of entries. The package must not start goroutines, read a clock, depend on map
// iteration order or modify the tree.
package reaper
