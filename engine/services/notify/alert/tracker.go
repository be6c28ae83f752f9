package alert

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"cairn/engine/control/doctor"
)

// Periods, as multiples of a target's delay.
const (
	// resolveDelays is how long a finding must be absent. Each flap multiplies it by four.
	resolveDelays = 2
	// ShutdownDelays is how long a node's graceful shutdown counts as part of a rolling restart.
	ShutdownDelays = 5
	// upgradeDelays is the longest that one node's restart postpones a finding.
	upgradeDelays = 10
	// rolloutDelays is the longest that successive restarts postpone a finding about the whole cluster.
	rolloutDelays = 30
	// warmUpDelays is how long after a node's start a Gradual finding may still return. With the
	// default delay, it exceeds the default of stall.timeout.ms.
	warmUpDelays = 20
)

const (
	flapsMax    = 3
	intervalMax = 15 * time.Second
	// Takeover is how long each node leaves an unsent event to the nodes before it. It must exceed
	// the timeout of a request.
	Takeover = 30 * time.Second
)

// Interval returns the time between rounds for a delay.
func Interval(delay time.Duration) time.Duration { return min(delay/4, intervalMax) }

// Round is the input of one step.
type Round struct {
	// Now is monotonic.
	Now  time.Duration
	Wall time.Time
	// Delay is how long a finding must last before it opens.
	Delay time.Duration
	// Observations are those of Self and of the other Members that have responded.
	Self         int32
	Members      []int32
	Observations []Observation
	// Upgrading means that a node holds the lock of a rolling restart, or has shut down gracefully.
	Upgrading bool
}

// Rank returns this node's place among the nodes that have responded. The node with rank 0 records
// events. Nodes that have just started come last, because they have not watched for long enough.
func (r *Round) Rank() int {
	order := slices.SortedFunc(slices.Values(r.Observations), func(a, b Observation) int {
		return cmp.Or(compareBool(a.Uptime < r.Delay, b.Uptime < r.Delay), cmp.Compare(a.Node, b.Node))
	})
	return slices.IndexFunc(order, func(o Observation) bool { return o.Node == r.Self })
}

// yields reports whether another node is sending. Of two that do, the one with the lower ID
// continues.
func (r *Round) yields() bool {
	sending := slices.ContainsFunc(r.Observations, func(o Observation) bool { return o.Sending && o.Node == r.Self })
	return slices.ContainsFunc(r.Observations, func(o Observation) bool {
		return o.Sending && o.Node != r.Self && (!sending || o.Node < r.Self)
	})
}

// sinceStart returns the time since the latest start of a node.
func (r *Round) sinceStart() time.Duration {
	return slices.MinFunc(r.Observations, func(a, b Observation) int { return cmp.Compare(a.Uptime, b.Uptime) }).Uptime
}

// wouldShow reports whether the round would include the entry's finding if it still existed.
func (r *Round) wouldShow(e Entry) bool {
	return slices.ContainsFunc(r.Observations, func(o Observation) bool {
		return o.Current && !o.Truncated && (o.Node == e.Witness || !slices.Contains(r.Members, e.Witness))
	})
}

// mayOmit reports whether a node has cut short the list that would have the entry's finding.
func (r *Round) mayOmit(e Entry) bool {
	return slices.ContainsFunc(r.Observations, func(o Observation) bool {
		return slices.ContainsFunc(o.Problems, func(p Problem) bool { return p.Code.StandsFor(e.Code) })
	})
}

// hasNote reports whether the entry's finding is still there as a note.
func (r *Round) hasNote(e Entry) bool {
	return slices.ContainsFunc(r.Observations, func(o Observation) bool { return slices.Contains(o.Notes, e.Key()) })
}

// reached compares with half an interval of tolerance, so that jitter does not cost a round.
func (r *Round) reached(d time.Duration, delays int) bool {
	return d+Interval(r.Delay)/2 >= time.Duration(delays)*r.Delay
}

// watch is a node's recent experience of one finding.
type watch struct {
	// present grows while the finding is shown, and shrinks at half that rate while it is not. An
	// intermittent problem, such as a crash loop, therefore opens too.
	present time.Duration
	// unbroken is the time for which the finding has been shown in every round.
	unbroken time.Duration
	// absent is the time for which the finding has provably been gone.
	absent time.Duration
	// duringUpgrade means that Round.Upgrading was true within the last delay. Observations lag, and
	// the lock is free for a moment between two nodes.
	duringUpgrade bool
	// lastSeen is valid if seen is true.
	seen     bool
	lastSeen time.Duration
}

// event identifies a version of an entry.
type event struct {
	key    string
	serial int64
}

// Tracker holds one node's timers for one target. Every node runs one, so that another node can
// take over at any time. The zero value is ready.
type Tracker struct {
	previous    time.Duration
	upgradeEnds time.Duration
	watches     map[string]watch
	unsentSince map[event]time.Duration
}

// Step advances the timers, and returns the new events to merge into the book.
func (t *Tracker) Step(r *Round, b Book) (events Book) {
	remaining := b.remaining()
	seen := combine(r.Observations, remaining <= 0)
	if t.advance(r, b, seen); r.Rank() != 0 {
		return nil
	}
	events = Book{}
	for _, key := range slices.Sorted(maps.Keys(t.watches)) {
		e, known := b[key]
		s, shown := seen[key]
		w, open := t.watches[key], known && e.State != Resolved
		switch {
		case shown && !open && w.opens(r, s.Problem):
			if (!known || e.settled()) && s.Code != codeOverflow {
				if remaining--; remaining < 0 {
					continue
				}
			}
			if e.Flaps = min(e.Flaps+1, flapsMax); !known || e.dayOld(r.Wall) {
				e.Flaps = 0
			}
			e.State, e.Problem, e.Witness = Opened, s.Problem, s.witness
		case shown && open && e.Sent && hasWorsened(e, s.Problem, r.Wall):
			e.State, e.Problem = Worsened, s.Problem
		case !shown && open && w.resolves(r, e):
			e.State = Resolved
		default:
			continue
		}
		e.Missed = e.State == Resolved && b[key].State == Opened && !e.Sent
		e.Serial, e.Sent, e.Author, e.Time = e.Serial+1, false, r.Self, r.Wall.Unix()
		events[key] = e
	}
	return events
}

// Due returns the unsent events that this node should send now. The author sends first. The other
// nodes follow one by one, because only some may have a route to the target. They do not take over
// from a node that is sending.
func (t *Tracker) Due(r *Round, b Book) (due []Entry) {
	if r.yields() {
		t.unsentSince = nil
		return nil
	}
	waiting, rank := map[event]time.Duration{}, r.Rank()
	for _, e := range b.Unsent() {
		id := event{e.Key(), e.Serial}
		since, known := t.unsentSince[id]
		if !known {
			since = r.Now
		}
		waiting[id] = since
		ahead := rank
		if slices.ContainsFunc(r.Observations, func(o Observation) bool { return o.Node == e.Author }) {
			ahead++
		}
		if e.Author == r.Self || r.Now-since >= time.Duration(ahead)*Takeover {
			due = append(due, e)
		}
	}
	t.unsentSince = waiting
	return due
}

func (t *Tracker) advance(r *Round, b Book, seen map[string]sighting) {
	// A longer gap means that the node was suspended, and has observed nothing.
	elapsed := min(r.Now-t.previous, 2*intervalMax)
	if r.Upgrading {
		t.upgradeEnds = r.Now + r.Delay
	}
	next := map[string]watch{}
	for key, w := range t.watches {
		if w.present = max(w.present-elapsed/2, 0); w.seen && r.Now-w.lastSeen < r.Delay {
			next[key] = w
		}
	}
	for key, e := range b {
		if e.State == Resolved {
			continue
		}
		w, known := t.watches[key]
		if w.present, w.absent = 0, w.absent+elapsed; !known || !r.wouldShow(e) {
			w.absent = 0
		}
		next[key] = w
	}
	for key := range seen {
		w := t.watches[key]
		if w.seen {
			w.present += elapsed
		}
		if w.unbroken += elapsed; !w.seen || w.lastSeen != t.previous {
			w.unbroken = 0
		}
		next[key] = watch{present: w.present, unbroken: w.unbroken, duringUpgrade: r.Now < t.upgradeEnds, seen: true, lastSeen: r.Now}
	}
	t.previous, t.watches = r.Now, next
}

// opens postpones findings during a rolling restart, unless records were harmed.
func (w watch) opens(r *Round, p Problem) bool {
	if w.duringUpgrade && p.Effect == "" {
		if p.Subject == wholeCluster && !r.reached(r.sinceStart(), upgradeDelays) { // the nodes' downtimes add up
			return r.reached(w.present, rolloutDelays)
		}
		return r.reached(w.present, upgradeDelays)
	}
	// Otherwise, a recent start is the only sign of a rolling restart. A finding about the whole
	// cluster can return with each node's restart, so it must outlast the latest one without a break.
	if p.Subject == wholeCluster && !r.reached(r.sinceStart(), upgradeDelays) {
		return r.reached(min(w.unbroken, r.sinceStart()), 1) || r.reached(w.present, upgradeDelays)
	}
	return r.reached(w.present, 1)
}

func (w watch) resolves(r *Round, e Entry) bool {
	// Another node's observation can be two intervals old, so it may predate the start.
	seenSinceStart := w.seen && r.Now-w.lastSeen+2*Interval(r.Delay) < r.sinceStart()
	if e.Gradual && !seenSinceStart && !r.reached(r.sinceStart(), warmUpDelays) {
		return false
	}
	// A restart resets the age by which a note becomes bad.
	if r.mayOmit(e) || (!seenSinceStart && r.hasNote(e)) {
		return false
	}
	return r.reached(w.absent, resolveDelays<<(2*min(max(e.Flaps, 0), flapsMax)))
}

// hasWorsened reports whether a note has become bad or, once a day, whether more records were harmed.
func hasWorsened(e Entry, p Problem, wall time.Time) bool {
	return e.Grade != doctor.Bad && p.Grade == doctor.Bad || p.Records > e.Records && e.dayOld(wall)
}
