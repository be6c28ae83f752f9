package txn

import (
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// mark queues the commit or abort markers for a transaction's partitions.
func (s *Transactions) mark(t *transaction) {
	t.left = t.partitions
	if len(t.left) == 0 {
		s.complete(t)
		return
	}
	s.markers = append(s.markers, Markers{t.id, t.producer, t.epoch, t.state == PrepareCommit, t.version, t.left})
}

// Marked is called when the given partitions have written the commit or abort marker m, or no
// longer exist. The transaction completes when no partition is left. The call is ignored if m
// belongs to an earlier transaction of the same transactional id.
func (s *Transactions) Marked(now Time, m *Markers, partitions []Partition) {
	s.now = now
	t := s.ids[m.ID]
	if t == nil || t.pending != nil || !t.state.preparing() || t.producer != m.Producer || t.epoch != m.Epoch {
		return
	}
	t.left = slices.DeleteFunc(slices.Clone(t.left), func(p Partition) bool { return slices.Contains(partitions, p) })
	if len(t.left) == 0 {
		s.complete(t)
	}
}

func (s *Transactions) complete(t *transaction) {
	if s.decide(t, 0, t.completed(), nil); t.defersCompletion() {
		s.deferCompletion(t)
	}
}

// Tick aborts the transactions that have timed out. It also fails the requests that have waited
// longer than delayMax for a concurrent change of their transaction. It returns the next deadline
// on the monotonic clock, or 0 if there is none.
func (s *Transactions) Tick(now Time) (wake time.Duration) {
	s.now = now
	wake = s.sealAt()
	var due []*transaction
	for t := range s.active {
		switch at := t.due(); {
		case at == 0:
			if !t.state.open() {
				delete(s.active, t)
			}
		case at <= now.Mono:
			due = append(due, t)
		case wake == 0 || at < wake:
			wake = at
		}
	}
	slices.SortFunc(due, func(a, b *transaction) int { return strings.Compare(a.id, b.id) })
	for _, t := range due {
		for len(t.delayed) > 0 && t.delayed[0].until <= now.Mono {
			s.reply(t.delayed[0].target().Ticket, refusal(kerr.ConcurrentTransactions))
			t.delayed = t.delayed[1:]
		}
		if t.timesOut() && t.since+t.timeout <= now.Mono {
			_ = s.fence(t) // fails only if no producer id is available; a later Tick retries
		}
		if at := t.due(); at > now.Mono && (wake == 0 || at < wake) {
			wake = at
		}
	}
	return wake
}

func (t *transaction) timesOut() bool { return t.state == Ongoing && t.pending == nil }

// due returns the transaction's next deadline, or 0 if it has none.
func (t *transaction) due() (at time.Duration) {
	if t.timesOut() {
		at = t.since + t.timeout
	}
	if len(t.delayed) > 0 && (at == 0 || t.delayed[0].until < at) {
		at = t.delayed[0].until
	}
	return at
}

// Expire deletes the ids that have been unused for Settings.Expiration. It must be called only
// while the wall clock is trusted.
func (s *Transactions) Expire(now Time) {
	s.now = now
	s.expireEvicted()
	for _, t := range s.ids {
		idle := t.state == Empty || t.state == CompleteCommit || t.state == CompleteAbort
		if idle && t.pending == nil && now.expired(t.updated, s.settings.Expiration) {
			gone := t.metadata
			gone.state = Dead
			s.decide(t, 0, gone, nil)
		}
	}
}
