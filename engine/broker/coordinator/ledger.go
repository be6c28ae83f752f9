package coordinator

import (
	"iter"
	"time"

	"cairn/engine/broker/batch"
	"cairn/platform/clock"

	"github.com/twmb/franz-go/pkg/kerr"
)

// ledger is what one partition of an internal topic comes to in memory: the pure rules of package
// group, or of txn. After a failure, the owner makes another one and replays the log.
type ledger[Q, A any] interface {
	// replay takes a record of the log, and endTransaction a marker. Both are called off the owner,
	// until loaded.
	replay(offset, producer int64, r *batch.Record) error
	endTransaction(producer int64, commit bool)
	// loaded ends the replay: all that was read is committed. It returns what the log is to say.
	loaded(now clock.Now) []any

	ask(now clock.Now, to ticket, q Q)
	// tick does what has come due, and returns when the next thing does, 0 for never.
	tick(now clock.Now) time.Duration
	// answers are those that were made since the last call.
	answers() []outgoing[A]
	// seal ends the batch that records are gathered for; without records, ok is false.
	seal() (records []batch.Pair, number uint64, ok bool)
	// committed says that the batches up to number are.
	committed(now clock.Now, number uint64)
	// settled is called whenever the owner has done with the partition for now: for what else follows.
	settled()
	// release is called when the owner discards the ledger. A load may still be replaying into it.
	release()
}

// ticket names a request that waits for its answer.
type ticket uint64

// outgoing is an answer that may be sent once the batch after is committed; 0: at once.
type outgoing[A any] struct {
	to     ticket
	after  uint64
	answer A
}

// kind is what the owner has to know of one sort of ledgers.
type kind[Q, A any] interface {
	// open makes the empty ledger of a partition that this node leads in an epoch.
	open(partition, epoch int32, now clock.Now) ledger[Q, A]
	// forget is called when this node leads a partition no more.
	forget(partition int32)
	// begin and end enclose each step of the owner. all are the ledgers that answer. The first step
	// may come before whoever makes the owner has it.
	begin(now clock.Now, o *owner[Q, A])
	end(all iter.Seq[ledger[Q, A]])
	// refuse is the answer when the coordinator, not the ledger, refuses a request.
	refuse(q Q, err *kerr.Error) A
	// stale reports whether a request must not be served from a ledger of that leader epoch.
	stale(q Q, partition, epoch int32) bool
	// patient reports whether a request waits for others, for minutes perhaps.
	patient(q Q) bool
}

// sweep says when a ledger is to look for what nobody uses any more.
type sweep struct{ at time.Duration } // 0: there is nothing

// due reports whether that is now. count is how much the ledger has.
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

// sooner is the earlier of two times at which something comes due; 0 is never.
func sooner(a, b time.Duration) time.Duration {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}
