package coordinator

import (
	"iter"
	"time"

	"cairn/engine/broker/batch"
	"cairn/platform/clock"

	"github.com/twmb/franz-go/pkg/kerr"
)

// shard is the in-memory state of one partition of an internal topic. It wraps the state machine of
// package group or txn. After a failure, the owner creates a new shard and replays the log.
type shard[Q, A any] interface {
	// replay applies a record of the log, and endTransaction applies a marker. Until loaded is
	// called, both run on the loading goroutine.
	replay(offset, producer int64, r *batch.Record) error
	endTransaction(producer int64, commit bool)
	// loaded ends the replay, once everything that was read is committed. It returns attributes for
	// the log line.
	loaded(now clock.Now) []any

	ask(now clock.Now, to ticket, q Q)
	// tick handles expired deadlines, and returns the next deadline or 0.
	tick(now clock.Now) time.Duration
	// answers returns the responses produced since the last call.
	answers() []outgoing[A]
	// seal closes the current batch of records. ok is false if it is empty.
	seal() (records []batch.Pair, number uint64, ok bool)
	// committed is called when the batches up to number are committed.
	committed(now clock.Now, number uint64)
	// settled is called at the end of each step, for side effects such as logging and sending
	// markers.
	settled()
	// release is called when the owner discards the shard. A load may still be replaying into it.
	release()
}

// ticket identifies a request that is waiting for its response.
type ticket uint64

// outgoing is a response that may be sent once batch number after is committed, or immediately if
// after is 0.
type outgoing[A any] struct {
	to     ticket
	after  uint64
	answer A
}

// kind adapts the generic owner to one type of shard: groups or transactions.
type kind[Q, A any] interface {
	// open returns an empty shard for a partition that this node leads in the given epoch.
	open(partition, epoch int32, now clock.Now) shard[Q, A]
	// forget is called when this node no longer leads a partition.
	forget(partition int32)
	// begin and end are called around each step of the owner. all yields the active shards. The
	// first step may run before newOwner has returned, which is why begin receives the owner.
	begin(now clock.Now, o *owner[Q, A])
	end(all iter.Seq[shard[Q, A]])
	// refuse builds the error response for a request that the owner rejects.
	refuse(q Q, err *kerr.Error) A
	// stale reports whether a request must not be served from a shard of that leader epoch.
	stale(q Q, partition, epoch int32) bool
	// waitsForMembers reports whether a request can wait for other clients, possibly for minutes.
	waitsForMembers(q Q) bool
}

// sweep schedules a shard's periodic check for expired state.
type sweep struct{ at time.Duration } // 0 while the shard is empty

// due reports whether the check should run now, and schedules the next one. count is the number of
// entries in the shard.
func (s *sweep) due(now, every time.Duration, count int) bool {
	due := s.at != 0 && now >= s.at
	switch {
	case count == 0:
		s.at = 0
		return false
	case s.at == 0 || due:
		s.at = now + every
	}
	return due
}

// sooner returns the earlier of two deadlines, where 0 means never.
func sooner(a, b time.Duration) time.Duration {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}
