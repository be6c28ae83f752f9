// Package repair implements the three ways of repairing a tree:
//
//   - Trees detects a diverged tree by comparing digests, and replaces it with the leader's.
//   - Restore restores a backup into a running ensemble.
//   - Survivor recovers an ensemble from one disk after all other disks are lost.
//
// Trees and Restore are state machines without I/O. The ensemble's raft loop reports events to them
// from a single goroutine, and carries out the actions that they return. The package must not
// import the raft library or read a clock.
package repair
