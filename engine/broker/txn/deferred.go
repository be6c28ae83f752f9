package txn

import (
	"time"

	"cairn/engine/kafka/catalog"
)

// deferralMax is how long the record of a completion waits for another record. It covers the default
// interval between the transactions of a transform, which is 5 s with a target life.
const deferralMax = 6 * time.Second

// deferral is a completion that has taken effect, but whose record is not committed yet.
//
// The record CompleteCommit only saves the next coordinator from sending the markers again. It must be
// durable before the producer's next transaction writes, which a repeated marker could end. That holds
// because the record precedes the start of that transaction in the log. So the two can share a flush.
//
// Only transforms defer their completions. Other clients would notice that a restart repeats markers
// more often than in Kafka.
type deferral struct {
	t     *transaction
	batch uint64
	until time.Duration
}

func (t *transaction) defersCompletion() bool {
	return t.state == PrepareCommit && catalog.IsProtected(t.id)
}

// deferCompletion applies the change that decide has just queued, without waiting for its record.
func (s *Transactions) deferCompletion(t *transaction) {
	s.waiting = s.waiting[:len(s.waiting)-1]
	s.deferrals = append(s.deferrals, deferral{t, s.batch, s.now.Mono + deferralMax})
	t.deferred = true
	s.take(t)
}

// sealAt returns the future time until which the unsealed records may wait, or 0.
func (s *Transactions) sealAt() time.Duration {
	first := len(s.deferrals) - len(s.records)
	if len(s.records) == 0 || first < 0 || s.deferrals[first].batch != s.batch || s.deferrals[first].until <= s.now.Mono {
		return 0
	}
	return s.deferrals[first].until
}

// endDeferrals is called when the batches up to the given number are committed.
func (s *Transactions) endDeferrals(number uint64) {
	for len(s.deferrals) > 0 && s.deferrals[0].batch <= number {
		t := s.deferrals[0].t
		t.deferred, t.changedIn = false, s.cold.scans
		s.deferrals = s.deferrals[1:]
	}
}
