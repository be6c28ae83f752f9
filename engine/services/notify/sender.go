package notify

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	v1 "cairn/engine/api"
	"cairn/engine/services/notify/alert"
	"cairn/engine/services/notify/outbox"
	"cairn/engine/services/notify/target"
)

const (
	// burstFailuresMax is the number of failures in a row after which a round makes only one
	// request.
	burstFailuresMax = 16
	omittedText      = "the target has refused the text of this finding; `cairn doctor` shows it"
)

// sender turns this node's due events for one target into messages.
type sender struct {
	target *target.Target
	client target.Client
	// blank returns a message without events, and now returns the monotonic time.
	blank func() v1.Notification
	now   func() time.Duration
	sleep func(context.Context, time.Duration) bool
	log   *slog.Logger

	attempts attempts
	// busy is alert.Observation.Sending.
	busy atomic.Bool
	// rejection is nil unless the target rejects an event.
	rejection atomic.Pointer[rejection]

	// Only the worker's goroutine uses the fields below.
	outbox outbox.Outbox
	pace   outbox.Pace
	last   outbox.Outcome
	cause  string // of the latest failure
}

// rejection describes the events that a target refuses even without their texts.
type rejection struct {
	events []alert.Entry
	cause  string
}

// send sends messages for most of a round's interval, and returns the events that the target has
// accepted. The others wait for the next round.
func (s *sender) send(ctx context.Context, due []alert.Entry, interval time.Duration) (accepted []alert.Entry) {
	s.outbox.Load(due)
	if len(due) == 0 {
		s.attempts.reset()
	}
	defer s.updateStatus()
	for end := s.now() + interval*3/4; s.now() >= s.attempts.status().retryAt; {
		m, start := s.outbox.Next(s.now()), max(s.pace.Next(), s.now())
		if len(m.Events) == 0 || start > end || !s.sleep(ctx, start-s.now()) {
			break
		}
		message := s.compose(m)
		m.Events = m.Events[:len(message.Events)]
		err := s.client.Send(ctx, s.target, message)
		if err != nil && ctx.Err() != nil {
			break
		}
		s.record(m, err, interval)
		if err == nil {
			accepted = append(accepted, m.Events...)
		} else if s.last != outbox.Refused || s.attempts.status().Count >= burstFailuresMax {
			break
		}
	}
	return accepted
}

// compose returns a message with as many of the events as the target's format allows.
func (s *sender) compose(m outbox.Message) v1.Notification {
	message := s.blank()
	for _, e := range m.Events {
		if m.Short {
			e.Text = omittedText
		}
		message.Events = append(message.Events, v1.NotificationEvent{
			State: string(e.State), Time: time.Unix(e.Time, 0).UTC().Format(time.RFC3339), Missed: e.Missed,
			Grade: string(e.Grade), Code: string(e.Code), Subject: e.Subject, Text: e.Text,
		})
	}
	message.Events = message.Events[:s.target.Fit(message)]
	return message
}

func (s *sender) record(m outbox.Message, err error, interval time.Duration) {
	now := s.now()
	s.last = target.OutcomeOf(err)
	s.pace.Record(now)
	s.outbox.Record(m, s.last, now+interval<<backoffDoublingsMax)
	if err != nil {
		s.cause = err.Error()
	}
	switch {
	case m.Doomed && (s.last == outbox.Refused || s.last == outbox.Failed):
		s.attempts.count()
	case s.attempts.record(err, now, interval):
		logFailure(s.log, s.target, "message", err)
	}
	if s.last == outbox.Refused { // the next message is another one
		s.attempts.endBackoff()
	}
	s.updateStatus()
}

func (s *sender) updateStatus() {
	backlog, rejected := s.outbox.Counts()
	s.busy.Store(backlog > 0 && s.last != outbox.Failed && !s.attempts.status().lasting())
	if len(rejected) == 0 {
		s.rejection.Store(nil)
	} else {
		s.rejection.Store(&rejection{rejected, s.cause})
	}
}

func logFailure(log *slog.Logger, t *target.Target, kind string, err error) {
	log.Warn("a request to a notification target failed; retrying", "target", t.Name, "kind", kind, "error", err)
}
