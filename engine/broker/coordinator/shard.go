package coordinator

import (
	"iter"
	"time"

	"cairn/engine/kafka/batch"
	"cairn/platform/clock"

	"github.com/twmb/franz-go/pkg/kerr"
)

// shard is the in-memory state of one partition of an internal topic. It wraps the state machine of
// package group or txn. After a failure, the coordinator creates a new shard and replays the log.
type shard[Q, A any] interface {
	// replay applies a record of the log, and endTransaction applies a commit or abort marker.
	// While the partition is being loaded, both run on the loading goroutine.
	replay(offset, producer int64, r *batch.Record) error
	endTransaction(producer int64, commit bool)
	// loaded is called after the replay, once all replayed records are committed. It returns
	// key-value attributes for the log message that reports the load.
	loaded(now clock.Now) []any

	submit(now clock.Now, to ticket, q Q)
	// tick handles expired deadlines, and returns the next deadline or 0.
	tick(now clock.Now) time.Duration
	// responses returns the responses produced since the last call.
	responses() []outgoing[A]
	// seal returns the records produced since the last call, to be appended to the log as one unit,
	// and the sequence number of that unit. ok is false if there are no new records.
	seal() (records []batch.Pair, number uint64, ok bool)
	// committed is called when the log has committed all records that seal returned with the given
	// sequence number or a lower one.
	committed(now clock.Now, number uint64)
	// settled is called at the end of each event loop iteration, for side effects such as logging
	// and sending transaction markers.
	settled()
	// release returns the partition's memory to the node's budget when the coordinator discards its
	// in-memory state. The loading goroutine may still be replaying records into that state at the
	// time.
	release()
}

// ticket identifies a request that is waiting for its response.
type ticket uint64

// outgoing is a response that waits to be sent. Its after field is the sequence number of the
// record batch that must be committed to the log first (see shard.seal), or 0 if the response may
// be sent immediately.
type outgoing[A any] struct {
	to       ticket
	after    uint64
	response A
}

// kind is the part of the event loop that differs between the group coordinator and the transaction
// coordinator.
type kind[Q, A any] interface {
	// open returns an empty in-memory state for a partition that this node leads in the given
	// epoch.
	open(partition, epoch int32, now clock.Now) shard[Q, A]
	// forget is called when this node no longer leads a partition.
	forget(partition int32)
	// begin and end are called before and after each iteration of the event loop. The iterator
	// passed to end yields the in-memory state of each loaded partition.
	//
	// begin takes the event loop as an argument because an implementation cannot rely on having
	// stored it: the first iteration may run before newOwner has returned.
	begin(now clock.Now, o *owner[Q, A])
	end(all iter.Seq[shard[Q, A]])
	// refuse builds the error response for a request that the coordinator rejects.
	refuse(q Q, err *kerr.Error) A
	// stale reports whether a request must be rejected because this node no longer leads the
	// partition in the given epoch.
	stale(q Q, partition, epoch int32) bool
	// waitsForMembers reports whether a request can wait for other clients, possibly for minutes.
	waitsForMembers(q Q) bool
}

// sweep schedules a partition's periodic check for expired offsets or transactional ids.
type sweep struct{ at time.Duration } // 0 while there is nothing to expire

// due reports whether the expiry check should run now, and schedules the next check. count is the
// number of groups or transactional ids in the partition.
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
