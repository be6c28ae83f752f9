// Package quorum defines the ensemble's membership data and the rules for changing it:
//
//   - Config is ZooKeeper's dynamic configuration (/zookeeper/config and reconfig).
//   - Roster maps each server to its raft id and its data directory.
//   - Next moves raft's membership towards the Config and the Roster, one safe change at a time.
//   - Roles chooses the voters when membership is automatic.
//
// The package is pure: it does no I/O and starts no goroutines.
package quorum
