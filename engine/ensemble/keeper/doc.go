// Package keeper decides, on the ensemble's leader, when to expire client sessions, node
// registrations, containers and TTL znodes. It only returns entries to propose. They are validated
// again when they are applied, and a lost proposal is repeated.
//
// The package is pure. The ensemble's raft loop passes in the time and events, and Step returns a
// bounded number of entries. The package must not start goroutines, read a clock, depend on map
// iteration order or modify the tree.
package keeper
