package dispatch

import (
	"context"
	"slices"
	"time"

	"cairn/engine/internal/services/connect/peer"
	"cairn/engine/internal/services/connect/sink"
)

const (
	// patience is how long an unexplained failure is only retried. Most are short outages, after which
	// the unchanged request keeps the order and its idempotency key.
	patience = 10 * time.Second
	// A round of probes follows a failure at once, and is short, so that an outage seldom ends
	// between the two. If it does, a record overtakes another.
	roundProbesMax = 8
	roundTime      = 200 * time.Millisecond
)

// evidence is what probes have shown beyond the request that they were sent for.
type evidence struct {
	// suspects have failed as probes. The value is true once a later probe has succeeded, so one good
	// record convicts a whole run of bad ones.
	suspects map[recordID]bool
	// borrowed has the routes that were judged by another route's record, and have accepted nothing
	// since.
	borrowed map[string]bool
	// impatient means that the last unexplained failure was a record's fault.
	impatient bool
	// onlyEmpty means that the last successful request was an empty one.
	onlyEmpty bool
}

func newEvidence() evidence {
	return evidence{suspects: map[recordID]bool{}, borrowed: map[string]bool{}}
}

// acquit forgets the failures that an outage explains.
func (e *evidence) acquit() {
	clear(e.suspects)
	e.impatient = false
}

// trial is the history of one request.
type trial struct {
	*job
	began     time.Time
	failures  int
	responded bool // the server responded before the latest attempt
	next      int  // where the search for a good record continues
}

// probe tries to show that the server works, and tells the judge.
func (d *Dispatcher) probe(ctx context.Context, t *trial, items []Item, r Result) {
	if r.Signal == peer.Unexplained && !d.impatient && !t.split && time.Since(t.began) < patience {
		return
	}
	if id := idOf(items[0]); d.suspects[id] {
		d.suspects[id] = len(items) > 1
		d.judge.Probed(true)
		return
	}
	if !d.mayProbe(ctx, t, items[0].Batch, r) {
		return
	}
	b := items[0].Batch
	acceptsEmpty := func() bool {
		d.onlyEmpty = r.Signal == peer.Rejected && d.link.AcceptsEmpty != nil && d.link.AcceptsEmpty(ctx, b)
		return d.onlyEmpty
	}
	if d.onlyEmpty && acceptsEmpty() {
		d.judge.Probed(true)
		return
	}
	route := d.link.Route(b)
	same, others := d.waiting(ctx, t, items, route)
	switch {
	case len(same) > 0:
		works := d.sendProbes(ctx, t, same) || acceptsEmpty()
		t.partAccepted = t.partAccepted && works
		d.judge.Probed(works)
	case t.partAccepted, acceptsEmpty():
		t.partAccepted = false
		d.judge.Probed(true)
	case len(others) > 0 && !r.Denied && !d.borrowed[route] && time.Since(t.began) >= patience:
		// A route that is down looks the same, so this can happen only once until it recovers.
		d.borrowed[route] = d.sendProbes(ctx, t, others)
		d.judge.Probed(d.borrowed[route])
	}
}

func (d *Dispatcher) mayProbe(ctx context.Context, t *trial, b *sink.Batch, r Result) bool {
	if !r.Unanswered || d.link.Responds == nil {
		return true
	}
	// A frozen server would process the probes when it wakes up. So it must respond both before and
	// after the failure.
	before := t.responded
	t.responded = d.link.Responds(ctx, b)
	return before && t.responded
}

// waiting returns the records that could be probes, in order: those of the route, and the others.
func (d *Dispatcher) waiting(ctx context.Context, t *trial, items []Item, route string) (same, others []Item) {
	first, enough := items[0], t.next+roundProbesMax
	add := func(batches []*sink.Batch) {
		for _, b := range batches {
			list := &others
			if d.link.Route(b) == route {
				list = &same
			}
			for i := 0; i < len(b.Records) && len(*list) <= enough; i++ {
				x := Item{Batch: b, Record: &b.Records[i]}
				passed := b == first.Batch && x.Record.Offset < first.Record.Offset
				if passed || x.Record == first.Record && len(items) == 1 || x.Record.Unreadable != "" || d.ahead[idOf(x)] {
					continue
				}
				if _, err := d.link.Encode(b, x.Record); err == nil {
					*list = append(*list, x)
				}
			}
		}
	}
	if add(d.batches[slices.Index(d.batches, first.Batch):]); len(same) <= enough {
		add(d.peek(first.Batch, ctx))
	}
	return same, others
}

// sendProbes sends records alone until one succeeds. Each round begins with the first candidate,
// which disturbs the order least, and then continues where the last round has ended.
func (d *Dispatcher) sendProbes(ctx context.Context, t *trial, candidates []Item) bool {
	rest := candidates[1:]
	if t.next >= len(rest) {
		t.next = 0
	}
	x, began := candidates[0], time.Now()
	for sent := 1; ; sent++ {
		x.Data, _ = d.link.Encode(x.Batch, x.Record) // waiting has checked it
		r := d.request(ctx, []Item{x}, Attempt{})
		if r.Signal == peer.Accepted {
			d.DeliveredAhead(x)
			t.next = 0
			return true
		}
		if r.Signal == peer.Unavailable || ctx.Err() != nil {
			return false
		}
		d.Suspect(x)
		if t.next == len(rest) || sent == roundProbesMax || sent > 1 && time.Since(began) > roundTime {
			return false
		}
		x, t.next = rest[t.next], t.next+1
	}
}
