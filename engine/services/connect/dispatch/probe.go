package dispatch

import (
	"context"
	"slices"
	"time"

	"cairn/engine/services/connect/peer"
	"cairn/engine/services/connect/sink"
)

const (
	// probeAfter is how long an unexplained failure is only retried. Most are short outages, after which
	// the unchanged request keeps the order and its idempotency key.
	probeAfter = 10 * time.Second
	// A round of probes follows a failure at once, and is short, so that an outage seldom ends
	// between the two. If it does, a record overtakes another.
	roundProbesMax = 8
	roundTime      = 200 * time.Millisecond
	// A lasting rejection is more often a run of bad records than an outage. So the rounds are longer
	// until each waiting record has been tried once.
	searchProbesMax = 1000
	searchTime      = 30 * time.Second
)

// restAfter returns the time between slow attempts that keeps their share of the time small.
func restAfter(took time.Duration) time.Duration { return min(10*took, 10*time.Minute) }

// evidence is what probes have shown beyond the request that they were sent for.
type evidence struct {
	// suspects have failed as probes. The value is true once a later probe has succeeded, so one good
	// record convicts a whole run of bad ones.
	suspects map[recordID]bool
	// impatient means that the last unexplained failure was a record's fault.
	impatient bool
	// onlyEmpty has the routes whose last successful request was an empty one.
	onlyEmpty map[string]bool
}

func newEvidence() evidence {
	return evidence{suspects: map[recordID]bool{}, onlyEmpty: map[string]bool{}}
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
	searched  int  // the highest value of next

	took      time.Duration // of the latest attempt
	restUntil time.Time     // no record is a probe before then
}

// probe tries to show that the server works, and tells the classifier. It reports whether there is
// nothing to probe with, while other routes wait.
func (d *Dispatcher) probe(ctx context.Context, t *trial, items []Item, r Result) (blocks bool) {
	lasting := time.Since(t.began) >= probeAfter
	if r.Signal == peer.Unexplained && (!d.impatient && !t.split && !lasting || time.Now().Before(t.restUntil)) {
		return false
	}
	if id := idOf(items[0]); d.suspects[id] {
		d.suspects[id] = len(items) > 1
		d.classifier.Probed(true)
		return false
	}
	b := items[0].Batch
	if !d.mayProbe(ctx, t, b, r) {
		return false
	}
	// A server whose database is down may accept an empty request. So that convicts several records
	// only if the status, or an accepted part of their request, also speaks against an outage.
	route, supported := d.link.Route(b), r.Unprocessable || t.largest > 0
	if supported && d.onlyEmpty[route] && d.acceptsEmpty(ctx, b, r) {
		d.classifier.Probed(true)
		return false
	}
	same, others := d.waiting(ctx, t, items, route)
	switch {
	case len(same) > 0:
		works := d.sendProbes(ctx, t, same, lasting && r.Signal == peer.Rejected) || supported && d.acceptsEmpty(ctx, b, r)
		t.partAccepted = t.partAccepted && works
		d.classifier.Probed(works)
	case t.partAccepted, (supported || lasting && !d.onlyEmpty[route]) && d.acceptsEmpty(ctx, b, r):
		t.partAccepted = false
		d.classifier.Probed(true)
	default:
		return lasting && len(items) == 1 && (others || len(d.postponed) > 0)
	}
	return false
}

func (d *Dispatcher) acceptsEmpty(ctx context.Context, b *sink.Batch, r Result) bool {
	accepts := r.Signal == peer.Rejected && d.link.AcceptsEmpty != nil && d.link.AcceptsEmpty(ctx, b)
	if accepts {
		d.onlyEmpty[d.link.Route(b)] = true
	}
	return accepts
}

func (d *Dispatcher) mayProbe(ctx context.Context, t *trial, b *sink.Batch, r Result) bool {
	if !r.NoResponse || d.link.Responds == nil {
		return true
	}
	// A frozen server would process the probes when it wakes up. So it must respond both before and
	// after the failure.
	before := t.responded
	t.responded = d.link.Responds(ctx, b)
	return before && t.responded
}

// waiting returns the route's records that could be probes, in order, and whether other routes have
// records.
func (d *Dispatcher) waiting(ctx context.Context, t *trial, items []Item, route string) (same []Item, others bool) {
	first, enough := items[0], t.next+roundProbesMax
	if time.Since(t.began) >= probeAfter {
		enough = t.searched + searchProbesMax
	}
	add := func(batches []*sink.Batch) {
		for _, b := range batches {
			if d.link.Route(b) != route {
				others = true
				continue
			}
			for i := 0; i < len(b.Records) && len(same) <= enough; i++ {
				x := Item{Batch: b, Record: &b.Records[i]}
				passed := b == first.Batch && x.Record.Offset < first.Record.Offset
				if passed || x.Record == first.Record && len(items) == 1 || x.Record.Unreadable != "" || d.ahead[idOf(x)] {
					continue
				}
				if _, err := d.link.Encode(b, x.Record); err == nil {
					same = append(same, x)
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
func (d *Dispatcher) sendProbes(ctx context.Context, t *trial, candidates []Item, search bool) bool {
	rest, probesMax, timeMax := candidates[1:], roundProbesMax, roundTime
	if search && t.searched < len(rest) {
		t.next, probesMax, timeMax = t.searched, searchProbesMax, searchTime
	} else if t.next >= len(rest) {
		t.next = 0
	}
	x, began := candidates[0], time.Now()
	for sent := 1; ; sent++ {
		x.Data, _ = d.link.Encode(x.Batch, x.Record) // waiting has checked it
		r := d.request(ctx, []Item{x}, Attempt{})
		if r.Signal == peer.Accepted {
			d.DeliveredAhead(x)
			for id := range d.suspects {
				d.suspects[id] = true
			}
			t.next, t.searched = 0, 0
			return true
		}
		if r.Signal == peer.Unavailable || ctx.Err() != nil {
			return false
		}
		d.Suspect(x)
		if t.next == len(rest) || sent == probesMax || sent > 1 && time.Since(began) > timeMax {
			t.searched, t.restUntil = max(t.searched, t.next), time.Now().Add(restAfter(time.Since(began)))
			return false
		}
		x, t.next = rest[t.next], t.next+1
	}
}
