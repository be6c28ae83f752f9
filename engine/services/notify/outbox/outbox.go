// Package outbox decides which of a target's unsent events go into the next message, and when it
// may be sent, so that no event blocks another:
//
//  1. Events that have never been in a failed message go first.
//  2. The events of a failed message return in messages of half its size.
//  3. An event that fails alone is tried without its text.
//  4. If that fails too, the event is rejected. It stays unsent, and is retried when nothing
//     else waits.
//
// The package is pure: it does no I/O, reads no clock and starts no goroutine.
package outbox

import (
	"cmp"
	"math"
	"slices"
	"time"

	"cairn/engine/control/doctor"
	"cairn/engine/services/notify/alert"
)

// Outcome is the result of a request.
type Outcome int

// The outcomes.
const (
	Accepted Outcome = iota
	// Refused means that the target objects to the message's size or content.
	Refused
	// Failed is any other error. It usually means an outage, but the message may be the cause.
	Failed
	// Throttled means that the target asks for a pause. It says nothing about the message.
	Throttled
)

// suspectAfter is the number of Failed requests from which their message is a possible cause. Until
// then a retry is the same message, so that the target can recognize a repeat.
const suspectAfter = 3

// Message is a choice of events. Any prefix of them may be sent.
type Message struct {
	Events []alert.Entry
	// Short means that the only event goes without its text.
	Short bool
	// Doomed means that the only event is rejected although the target accepts others. Its failure
	// is no failure of the target.
	Doomed bool
}

type eventID struct {
	key    string
	serial int64
}

func idOf(e alert.Entry) eventID { return eventID{e.Key(), e.Serial} }

// failure describes an event that has been in a failed message.
type failure struct {
	failures int
	// countMax limits the next message with this event. It grows again if doubtful, which means
	// that an outage may have lowered it.
	countMax int
	doubtful bool
	// passed means that the target has accepted another message since the first failure.
	passed          bool
	short, rejected bool
}

// Outbox holds what one node has learned from its failed messages. The zero value is ready.
type Outbox struct {
	waiting  []alert.Entry
	failures map[eventID]failure
	// suspects has the codes of events that have failed alone. Their like will probably fail too.
	suspects map[doctor.Code]bool
	// freshMax, if not 0, limits the messages of events without failures. A refusal halves it, and
	// each success adds one, so that it stays near a limit of the target that cairn does not know.
	freshMax int
	// failedInRow counts the outcome Failed. retryAt is when a rejected event may be tried again.
	failedInRow int
	retryAt     time.Duration
}

// Load replaces the waiting events, which come with the most urgent first.
func (o *Outbox) Load(due []alert.Entry) {
	if len(due) == 0 {
		*o = Outbox{}
		return
	}
	known := o.failures
	o.waiting, o.failures = slices.Clone(due), map[eventID]failure{}
	for _, e := range due {
		if t, ok := known[idOf(e)]; ok {
			o.failures[idOf(e)] = t
		}
	}
	if o.suspects == nil {
		o.suspects = map[doctor.Code]bool{}
	}
}

// Next returns the next message. It has no events if none may be sent now.
func (o *Outbox) Next(now time.Duration) (m Message) {
	best, countMax := math.MaxInt, math.MaxInt
	for _, e := range o.waiting {
		t := o.failures[idOf(e)]
		rank, limit := o.rank(e, t), cmp.Or(t.countMax, o.freshMax, math.MaxInt)
		switch {
		case t.rejected && !t.short && now < o.retryAt:
		case rank < best:
			m, best, countMax = Message{[]alert.Entry{e}, t.short, t.rejected && t.passed}, rank, limit
		case rank == best && len(m.Events) < min(countMax, limit):
			m.Events, countMax = append(m.Events, e), min(countMax, limit)
		}
	}
	return m
}

// rank orders the events. Only those of equal rank share a message.
func (o *Outbox) rank(e alert.Entry, t failure) int {
	const tier = 1 << 28
	switch failures := min(t.failures, tier-1); {
	case t.short:
		return -1
	case t.rejected:
		return 2*tier + failures
	case o.suspects[e.Code]:
		return tier + failures
	default:
		return failures
	}
}

// Record notes the outcome of a message. If that rejects an event, rejected events wait until
// retryAt.
func (o *Outbox) Record(m Message, outcome Outcome, retryAt time.Duration) {
	first := o.failures[idOf(m.Events[0])]
	switch outcome {
	case Accepted:
		o.accept(m, first)
	case Refused:
		if first.failures == 0 {
			o.freshMax = max(len(m.Events)/2, 1)
		}
		o.split(m, false, retryAt)
	case Failed:
		o.failedInRow++
		if o.failedInRow >= suspectAfter || first.failures > 0 {
			o.split(m, true, retryAt)
		}
	}
}

// Counts returns the number of events that wait for their turn, and the rejected events.
func (o *Outbox) Counts() (backlog int, rejected []alert.Entry) {
	for _, e := range o.waiting {
		if o.failures[idOf(e)].rejected {
			rejected = append(rejected, e)
		}
	}
	return len(o.waiting) - len(rejected), rejected
}

func (o *Outbox) accept(m Message, first failure) {
	sent := alert.Delivered(m.Events)
	o.waiting = slices.DeleteFunc(o.waiting, func(e alert.Entry) bool { return sent[e.Key()].Sent })
	o.failedInRow = 0
	switch {
	case first.rejected && !m.Short: // the events were not the cause
		clear(o.failures)
		clear(o.suspects)
		o.freshMax = 0
	case first.failures == 0 && o.freshMax > 0:
		o.freshMax++
	}
	for id, t := range o.failures {
		if t.doubtful && !t.rejected {
			t.countMax = min(2*t.countMax, alert.EntriesMax)
		}
		t.passed = true
		o.failures[id] = t
	}
}

func (o *Outbox) split(m Message, doubtful bool, retryAt time.Duration) {
	for _, e := range m.Events {
		t := o.failures[idOf(e)]
		t.failures, t.countMax, t.doubtful = t.failures+1, (len(m.Events)+1)/2, doubtful
		switch {
		case m.Short:
			t.short, t.rejected, o.retryAt = false, true, retryAt
		case len(m.Events) == 1:
			t.short = !doubtful || (t.passed && t.failures >= suspectAfter)
			o.suspects[e.Code] = true
		}
		o.failures[idOf(e)] = t
	}
}
