package notify

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	v1 "cairn/engine/api"
	"cairn/engine/internal/services/notify/alert"
	"cairn/engine/internal/services/notify/target"
)

// worker serves one version of one target on this node.
type worker struct {
	node   *node
	target *target.Target
	bookID string
	stop   context.CancelFunc

	messages, pings attempts
	// elsewhere has the failures that other nodes have reported in the latest round.
	elsewhere atomic.Pointer[failures]

	// Only run uses the fields below.
	tracker alert.Tracker
	pingDue time.Duration
}

func (w *worker) run(ctx context.Context) {
	w.target.Prepare()
	w.pingDue = w.now()
	ticker := time.NewTicker(w.interval())
	defer ticker.Stop()
	for ctx.Err() == nil {
		w.step(ctx)
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
}

func (w *worker) step(ctx context.Context) {
	n := w.node
	r := &alert.Round{Now: w.now(), Delay: w.target.Delay(), Self: n.id, Members: n.env.Members()}
	if w.target.TakesMessages() {
		n.env.Diagnoses.Refresh(ctx, alert.Interval(r.Delay)/2)
	}
	peers := n.exchange(ctx, r.Members, stateRequest{Book: w.bookID})
	if ctx.Err() != nil { // the other nodes only seem to be gone
		return
	}
	r.Wall, r.Upgrading, r.Observations = n.env.Clock.Now().Wall, n.upgrading(r.Delay), []alert.Observation{w.state().Observation}
	var reported failures
	for _, p := range peers {
		r.Observations, reported = append(r.Observations, p.Observation), reported.or(p.Failures)
	}
	w.elsewhere.Store(&reported)

	// If two nodes record the same event at once, publishing it makes them agree on one author.
	w.publish(ctx, r, w.tracker.Step(r, w.book()))
	w.deliver(ctx, r)
	if w.target.PingInterval() > 0 {
		w.ping(ctx, r, peers)
	}
}

// publish adds entries to the books of all nodes that take part in the round.
func (w *worker) publish(ctx context.Context, r *alert.Round, entries alert.Book) {
	if w.node.books.merge(w.bookID, entries); len(entries) == 0 {
		return
	}
	var nodes []int32
	for _, o := range r.Observations {
		nodes = append(nodes, o.Node)
	}
	w.node.exchange(ctx, nodes, stateRequest{Book: w.bookID, Changed: r.Self})
}

// deliver sends all events that are due in one message.
func (w *worker) deliver(ctx context.Context, r *alert.Round) {
	due := w.tracker.Due(r, w.book())
	if len(due) == 0 {
		w.messages.reset()
		return
	}
	message := w.node.message()
	for _, e := range due {
		message.Events = append(message.Events, v1.NotificationEvent{
			State: string(e.State), Time: time.Unix(e.Time, 0).UTC().Format(time.RFC3339), Missed: e.Missed,
			Grade: string(e.Grade), Code: string(e.Code), Subject: e.Subject, Text: e.Text,
		})
	}
	if w.try(ctx, &w.messages, "message", func() error { return w.node.client.Send(ctx, w.target, message) }) {
		w.publish(ctx, r, alert.Delivered(due))
	}
}

// ping sends the cluster's ping if no node before this one has. Pings stop while messages fail, so
// that the dead man's switch also reports a webhook that was revoked.
func (w *worker) ping(ctx context.Context, r *alert.Round, peers []*state) {
	for _, p := range peers {
		if p.SincePing > 0 {
			w.pingDue = max(w.pingDue, r.Now-p.SincePing+w.target.PingInterval())
		}
	}
	switch turn := w.pingDue + time.Duration(r.Rank())*alert.Takeover; {
	case r.Now+w.interval()/2 < turn, w.failures().Messages.lasting():
		w.pings.reset()
	case w.try(ctx, &w.pings, "ping", func() error { return w.node.client.Ping(ctx, w.target) }):
		w.pingDue = r.Now + w.target.PingInterval()
	}
}

// try makes a request unless a backoff is in effect, and reports whether it has succeeded.
func (w *worker) try(ctx context.Context, a *attempts, kind string, request func() error) bool {
	before := a.status()
	if w.now() < before.retryAt {
		return false
	}
	err := request()
	if err != nil && ctx.Err() != nil {
		return false
	}
	if a.record(err, w.now(), w.interval()); err != nil && before.Count == 0 {
		w.node.env.Observer.Log.Warn("a request to a notification target failed; retrying", "target", w.target.Name, "kind", kind, "error", err)
	}
	return err == nil
}

// state returns what other nodes need to know. Any goroutine may call it.
func (w *worker) state() state {
	pings := w.pings.status()
	s := state{
		Observation: w.node.observation().Filtered(w.target.Wants), Book: w.book(),
		Failures: failures{w.messages.status().failure, pings.failure},
	}
	if s.Observation.Uptime = w.now() - w.node.started; pings.succeeded > 0 {
		s.SincePing = w.now() - pings.succeededAt
	}
	return s
}

// failures returns the longest current failures of any node. Any goroutine may call it.
func (w *worker) failures() failures {
	own := failures{w.messages.status().failure, w.pings.status().failure}
	return own.or(*cmp.Or(w.elsewhere.Load(), &own))
}

func (w *worker) interval() time.Duration {
	interval := alert.Interval(w.target.Delay())
	return min(interval, cmp.Or(w.target.PingInterval(), interval))
}

func (w *worker) book() alert.Book   { return w.node.books.get(w.bookID) }
func (w *worker) now() time.Duration { return w.node.env.Clock.Now().Mono }
