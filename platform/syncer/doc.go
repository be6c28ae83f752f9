// Package syncer schedules the flushes (fsync) of one device, using group commit. While one round
// of flushes runs, it collects new requests. It then flushes them together, the raft log first. A
// request to an idle syncer starts immediately: a round never waits for more requests. Jobs of one
// Group can share a single flush.
//
// Flushes run on their own goroutines, so a slow device delays nothing but flushes. The package
// must not depend on what it flushes. It never retries: a job's error is final.
package syncer
