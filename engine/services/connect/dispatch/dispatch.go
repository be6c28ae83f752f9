// Package dispatch sends a sink's records until each is delivered or is a dead letter. It carries
// out the verdicts of peer.Classifier for protocols that have no harmless request to probe with: the
// probe is one of the waiting records, which is then skipped when its turn comes.
//
// A Dispatcher runs on the goroutine of sink.Target.Deliver, and starts none.
package dispatch

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"cairn/engine/base/backoff"
	"cairn/engine/servicekit/records"
	"cairn/engine/services/connect/peer"
	"cairn/engine/services/connect/sink"
	"cairn/engine/services/connect/task"
)

// confirmPause separates the attempts that confirm an unexplained failure.
const confirmPause = 250 * time.Millisecond

// Item is a record that can be sent.
type Item struct {
	Batch  *sink.Batch
	Record *records.Record
	// Data is the Link's encoding of the record.
	Data []byte
}

// Attempt is the history of a request.
type Attempt struct {
	// Timeouts counts the earlier attempts that have timed out.
	Timeouts int
	// Unsettled means that the server may have the records already, or may still be processing them.
	Unsettled bool
	// Age is the time since the first attempt with these records.
	Age time.Duration
}

// Result is the result of one request.
type Result struct {
	Signal peer.Signal
	// Err is shown to viewers. Reason, which defaults to Err, goes into dead letters and the log.
	Err, Reason error
	// Delay is the least time before a retry.
	Delay time.Duration
	// NoResponse means that the records were sent and no response came. MaybeStored means that the
	// response leaves open whether the server has stored them.
	NoResponse, MaybeStored bool
	TimedOut                bool
	// Unprocessable means that a rejection is about the content, so an outage is unlikely.
	Unprocessable bool
	// Stored, if not nil, tells for each item of a failed request whether the server has stored it.
	Stored []bool
}

// Link is a sink's protocol.
type Link struct {
	// Encode returns Item.Data, or an error for a record that is not to be sent.
	Encode func(*sink.Batch, *records.Record) ([]byte, error)
	// Send makes one request, with items of one batch.
	Send func(context.Context, []Item, Attempt) Result
	// Route names the part of the server that receives a batch, and that can fail on its own.
	Route func(*sink.Batch) string
	// Responds, if not nil, reports whether the server responds at all, without sending a record.
	Responds func(context.Context, *sink.Batch) bool
	// AcceptsEmpty, if not nil, reports whether the server accepts a request without records.
	AcceptsEmpty func(context.Context, *sink.Batch) bool
	// Peek, if not nil, replaces sink.Batch.Peek, for batches that are not from package sink. Such
	// a link must have one route.
	Peek func(context.Context) []*sink.Batch
	// Delivered, if not nil, is called for each item when it is counted as delivered.
	Delivered func(Item)
	// LastWins sends records again after a record that they have overtaken. Each request must then
	// have one record.
	LastWins bool
}

// Dispatcher sends the records of one task.
type Dispatcher struct {
	env        *task.Env
	peer       *peer.Peer
	link       Link
	classifier peer.Classifier

	batches []*sink.Batch // of the current call of Deliver
	ledger
	evidence
	postponed map[recordID]*postponedRecord
	limit     sizeLimit

	// Tests replace the calls that need a cluster.
	peek       func(*sink.Batch, context.Context) []*sink.Batch
	deadLetter func(*sink.Batch, context.Context, *task.Env, *records.Record, error) error
	setAside   func(*sink.Batch, *records.Record, time.Duration, error) bool
}

// job is one call of Send.
type job struct {
	began time.Time
	// partAccepted means that a part of the request has succeeded, with no failed probe and no dead
	// letter since.
	partAccepted  bool
	split, blamed bool
	largest       int // the bytes of the largest accepted part
}

// New returns a dispatcher that continues from the task's state.
func New(env *task.Env, p *peer.Peer, link Link) *Dispatcher {
	peek := (*sink.Batch).Peek
	if link.Peek != nil {
		peek = func(_ *sink.Batch, ctx context.Context) []*sink.Batch { return link.Peek(ctx) }
	}
	return &Dispatcher{
		env: env, peer: p, link: link, ledger: loadLedger(env.State), evidence: newEvidence(),
		peek: peek, deadLetter: (*sink.Batch).DeadLetter, setAside: (*sink.Batch).Postpone,
		postponed: map[recordID]*postponedRecord{},
	}
}

// Deliver runs one call of sink.Target.Deliver. send must handle the records in order.
func (d *Dispatcher) Deliver(ctx context.Context, batches []*sink.Batch, send func() (int, error)) (int, error) {
	d.batches = batches
	done, err := send()
	d.batches = nil
	if err != nil {
		return done, err
	}
	d.forget(batches)
	return done, d.save(ctx)
}

// BytesLimit implements sink.Target.
func (d *Dispatcher) BytesLimit() int { return d.limit.bytes }

// Certain implements sink.Target.
func (d *Dispatcher) Certain() bool { return len(d.resends)+len(d.ahead)+len(d.postponed) == 0 }

// Yields reports whether the task is ending, and leaves the rest of a batch to the next one.
func (d *Dispatcher) Yields(b *sink.Batch) bool { return b.Yields() && d.Certain() }

// Send delivers, dead-letters or postpones consecutive items of one batch, in one request if it
// can. It may modify the slice.
func (d *Dispatcher) Send(ctx context.Context, items []Item) error {
	j := &job{began: time.Now()}
	err := d.send(ctx, j, items)
	d.classifier.Reset()
	d.limit.observe(j.largest, j.split && !j.blamed)
	return err
}

func (d *Dispatcher) send(ctx context.Context, j *job, items []Item) error {
	var attempt Attempt
	t := trial{job: j, began: time.Now()}
	for ; ; t.failures++ {
		if items = slices.DeleteFunc(items, d.Skip); len(items) == 0 {
			return nil
		}
		if d.Yields(items[0].Batch) {
			return context.Canceled
		}
		attempt.Age = time.Since(j.began)
		attempt.Unsettled = items[0].Batch.Repeat || d.resends[idOf(items[0])] > 0
		sent := time.Now()
		r, size := d.request(ctx, items, attempt), sizeOf(items)
		if r.Signal == peer.Accepted {
			d.classifier.Succeeded(size)
			j.partAccepted, j.largest = true, max(j.largest, size.Bytes)
			if d.Delivered(items...); t.failures > 0 {
				d.acquit()
			}
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if t.took = time.Since(sent); r.TimedOut {
			attempt.Timeouts++
		}
		if (r.Signal == peer.Rejected || r.Signal == peer.Unexplained) && d.postponeAgain(ctx, &t, items, r) {
			return nil
		}
		switch verdict := d.classifier.Failed(size, r.Signal); verdict {
		case peer.Split:
			j.split = j.split || r.Signal == peer.Oversized || r.Signal == peer.Unexplained
			if err := d.send(ctx, j, items[:len(items)/2]); err != nil {
				return err
			}
			return d.send(ctx, j, items[len(items)/2:])
		case peer.BadRecord, peer.TooLarge:
			j.blamed, j.partAccepted = true, false
			return d.blame(ctx, items[0], r, verdict)
		case peer.Probe:
			if blocks := d.probe(ctx, &t, items, r); blocks && d.postpone(&t, items[0], r) {
				return nil
			}
		case peer.Retry:
		}
		if err := d.pause(ctx, &t, r); err != nil {
			return err
		}
	}
}

func (d *Dispatcher) request(ctx context.Context, items []Item, a Attempt) Result {
	r := d.link.Send(ctx, items, a)
	for i, x := range items {
		if d.Attempted(x, r); r.Stored != nil && r.Stored[i] {
			d.DeliveredAhead(x)
		}
	}
	if r.Signal == peer.Unavailable {
		d.acquit()
	}
	return r
}

// pause waits before a retry.
func (d *Dispatcher) pause(ctx context.Context, t *trial, r Result) error {
	if err := d.save(ctx); err != nil {
		return err
	}
	switch {
	case !d.classifier.Confirming():
		if t.failures == 0 && r.Signal == peer.Rejected {
			d.env.Log.Warn("the server rejects a record, and has accepted no other", "reason", cmp.Or(r.Reason, r.Err))
		}
		d.peer.Failed(ctx, r.Err, r.Delay)
	case r.Signal == peer.Unexplained:
		backoff.Sleep(ctx, max(r.Delay, confirmPause))
	default:
		backoff.Sleep(ctx, r.Delay)
	}
	return ctx.Err()
}

func (d *Dispatcher) blame(ctx context.Context, x Item, r Result, verdict peer.Verdict) error {
	reason := cmp.Or(r.Reason, r.Err)
	if r.Signal == peer.Unexplained {
		d.impatient = true
		reason = fmt.Errorf("the record fails repeatedly while others succeed: %w", reason)
	}
	if verdict == peer.TooLarge {
		reason = fmt.Errorf("%d bytes seem too large for the server or the link: %w", x.Record.Size, reason)
	}
	delete(d.resends, idOf(x))
	delete(d.suspects, idOf(x))
	delete(d.postponed, idOf(x))
	d.peer.Succeeded()
	return d.deadLetter(x.Batch, ctx, d.env, x.Record, reason)
}

func sizeOf(items []Item) peer.Request {
	size := peer.Request{Records: len(items)}
	for _, x := range items {
		size.Bytes += x.Record.Size
	}
	return size
}

// sizeLimit is the size of a batch that the link is known to carry.
type sizeLimit struct {
	bytes int // 0 for no limit
	full  int // the batches since the last change that came close to the limit
}

// observe takes the largest accepted part of a batch. The limit grows again, since links recover.
func (l *sizeLimit) observe(bytes int, tooLarge bool) {
	const bytesMin, growAfter = 512, 64
	switch {
	case tooLarge:
		*l = sizeLimit{bytes: max(bytes, bytesMin)}
	case l.bytes > 0 && bytes >= l.bytes/2:
		if l.full++; l.full == growAfter {
			*l = sizeLimit{bytes: l.bytes + l.bytes/2}
		}
	}
}
