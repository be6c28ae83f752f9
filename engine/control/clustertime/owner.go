package clustertime

import (
	"maps"
	"slices"
	"time"

	"cairn/engine/control/clustertime/agreement"
	"cairn/platform/clock"
)

const (
	// checkInterval is how often the machine's clock is checked for a step.
	checkInterval = time.Second
	// roundInterval is how often clocks are compared. A node announces its own steps at once. Older
	// releases do not, so roundIntervalShort applies while a peer runs one, or does not respond.
	roundInterval      = time.Minute
	roundIntervalShort = 10 * time.Second
	// roundPause is the shortest time between rounds.
	roundPause = 100 * time.Millisecond
	// roundTimeout is how long a round waits for responses. Later responses still count, up to
	// roundTripMax.
	roundTimeout = 2 * time.Second
	roundTripMax = 10 * time.Second
)

// owner is the event loop.
type owner struct {
	k       *Keeper
	state   *agreement.State
	cluster Cluster // zero until Attach
	saver   saver
	own     agreement.Reading

	// The current or last round.
	began    time.Duration
	open     bool
	peers    map[uint64]agreement.Reading
	missing  int             // the peers that have not responded
	inFlight map[uint64]bool // at most one request per peer
	finished []func(clock.Now)

	// The next round.
	wanted  bool
	retry   time.Duration
	waiting []func(clock.Now)

	// changes counts the changes of this node's clock and time, and announced is the count that each
	// peer has been told of.
	changes   int
	announced map[uint64]int
}

func newOwner(k *Keeper, state *agreement.State) *owner {
	return &owner{k: k, state: state, changes: 1, announced: map[uint64]int{}, peers: map[uint64]agreement.Reading{}, inFlight: map[uint64]bool{}}
}

// Step implements mailbox.Owner.
func (o *owner) Step(_ clock.Now, events []func(clock.Now)) time.Duration {
	now := o.k.deps.Clock.Now()
	for _, event := range events {
		event(now)
	}
	if own := o.k.reading(now); own.Synchronised != o.own.Synchronised || max(own.Clock-o.own.Clock, o.own.Clock-own.Clock) > agreement.Noise {
		o.own, o.wanted, o.changes = own, true, o.changes+1
	}
	if o.open && now.Mono >= o.began+roundTimeout {
		o.finishRound(now)
	}
	if now.Mono >= o.nextRound() {
		o.startRound(now)
	}
	o.saver.saveIfDue(o, now)
	return min(now.Mono+checkInterval, o.nextRound())
}

// nextRound returns when the next round starts. A round that is wanted does not wait for an open one,
// whose missing responses may never come, unless a caller waits for that one.
func (o *owner) nextRound() time.Duration {
	switch {
	case o.open && (!o.wanted || len(o.finished) > 0):
		return o.began + roundTimeout
	case o.wanted && (o.began == 0 || o.k.cfg.Standalone):
		return time.Nanosecond
	case o.wanted:
		return o.began + roundPause
	case o.k.view.Load().Basis.Provisional:
		return o.began + o.retry
	case o.missing > 0:
		return o.began + roundIntervalShort
	}
	return o.began + roundInterval
}

// afterRound calls f when a new round is complete.
func (o *owner) afterRound(f func(clock.Now)) {
	o.waiting, o.wanted = append(o.waiting, f), true
}

func (o *owner) startRound(now clock.Now) {
	o.began, o.open, o.finished = now.Mono, true, o.waiting
	o.wanted, o.waiting, o.retry = false, nil, min(o.retry+roundPause, roundTimeout)
	clear(o.peers)
	members, _ := o.members()
	o.missing = len(members) - 1
	if len(members) == 0 { // the membership may be known soon
		o.missing = 1
	}
	maps.DeleteFunc(o.announced, func(node uint64, _ int) bool { return !slices.Contains(members, node) })
	for _, node := range members {
		if node != o.k.cfg.NodeID && !o.inFlight[node] {
			o.poll(node, now.Mono)
		}
	}
	if len(o.inFlight) == 0 {
		o.finishRound(now)
	}
}

func (o *owner) poll(node uint64, sent time.Duration) {
	changes := o.changes
	o.inFlight[node] = true
	o.send(node, peerRequest{Changed: o.announced[node] != changes}, func(response []byte, err error) {
		received := o.k.deps.Clock.Now().Mono
		o.k.inbox.Post(func(now clock.Now) {
			delete(o.inFlight, node)
			reading, ok := o.k.decodeResponse(node, response, (sent+received)/2)
			if err == nil && ok && received-sent <= roundTripMax {
				o.peers[node], o.announced[node] = reading, changes
				o.missing--
				o.wanted = o.wanted || changes != o.changes
			}
			o.onProgress(now)
		})
	})
}

// send sends a request to a peer, unless the link is closing.
func (o *owner) send(node uint64, q peerRequest, done func([]byte, error)) {
	o.k.sending.Lock()
	defer o.k.sending.Unlock()
	if !o.k.detached {
		o.cluster.Request(node, q.encode(), done)
	}
}

func (o *owner) onProgress(now clock.Now) {
	if o.open && len(o.inFlight) == 0 {
		o.finishRound(now)
	} else {
		o.observe(now)
	}
}

func (o *owner) finishRound(now clock.Now) {
	o.open = false
	o.observe(now)
	for _, f := range o.finished {
		f(now)
	}
	o.finished = nil
}

// members returns no nodes while the membership may be outdated: a node that replays its log passes
// through configurations that lack it, or that hold it alone.
func (o *owner) members() (nodes []uint64, serving bool) {
	switch {
	case o.k.cfg.Standalone:
		return []uint64{o.k.cfg.NodeID}, true
	case o.cluster.Members == nil:
		return nil, false
	}
	nodes, serving = o.cluster.Members()
	if !slices.Contains(nodes, o.k.cfg.NodeID) || len(nodes) == 1 && !serving {
		return nil, false
	}
	return nodes, serving
}

func (o *owner) round(now clock.Now) agreement.Round {
	r := agreement.Round{Mono: now.Mono.Milliseconds(), Suspended: o.k.deps.Suspended().Milliseconds(), Own: o.k.reading(now), Complete: !o.open}
	r.Members, r.Serving = o.members()
	for _, node := range slices.Sorted(maps.Keys(o.peers)) {
		if slices.Contains(r.Members, node) {
			r.Peers = append(r.Peers, o.peers[node])
		}
	}
	return r
}

func (o *owner) observe(now clock.Now) {
	r := o.round(now)
	o.state.Observe(r)
	o.publish(now, r)
}

// confirm applies an admin's confirmation, and passes it on to the other nodes if forward is set.
func (o *owner) confirm(now clock.Now, origin int64, forward bool) error {
	r := o.round(now)
	if err := o.state.Confirm(r, origin); err != nil {
		return err
	}
	o.publish(now, r)
	if v := o.k.view.Load(); o.k.deps.SetClock != nil && v.Basis.SystemAhead != 0 {
		o.k.deps.Runtime.Spawn("set clock", func() { o.k.alignClock(v.origin) }, func() {})
	}
	if forward {
		request := peerRequest{Confirmed: time.UnixMilli(origin).Add(now.Mono)}
		for _, p := range r.Peers {
			o.send(p.Node, request, func([]byte, error) {}) // a node that misses it adopts the history
		}
	}
	return nil
}

func (o *owner) publish(now clock.Now, r agreement.Round) {
	v := &view{View: o.state.View(r.Own)}
	v.origin, v.readings = time.UnixMilli(v.Origin), append([]agreement.Reading{v.Own}, r.Peers...)
	old := o.k.view.Load()
	if old != nil && !r.Complete && len(old.readings) > len(v.readings) {
		v.readings = append(v.readings[:1], old.readings[1:]...)
	}
	o.k.view.Store(v)
	if !v.Basis.Provisional && (old == nil || old.Basis.Provisional) {
		close(o.k.settled)
	}
	if old == nil {
		return
	}
	if clock.Millis(v.Origin-old.Origin).Abs() > reportedSkew || v.Own.History.Trust != old.Own.History.Trust || v.Own.Stopped != old.Own.Stopped {
		o.wanted, o.changes = true, o.changes+1 // the peers' rules use these
	}
	o.k.logChanges(old, v, now)
}

// alignClock sets the machine's clock to a confirmed time.
func (k *Keeper) alignClock(origin time.Time) {
	if err := k.deps.SetClock(origin.Add(k.deps.Clock.Now().Mono)); err != nil { // a clock that then differs is a finding
		k.deps.Log.Info("this machine's clock was not set to the confirmed time", "error", err)
	}
}

// reading returns this machine's clock.
func (k *Keeper) reading(now clock.Now) agreement.Reading {
	return k.readingOf(k.cfg.NodeID, now, k.deps.Synchronised())
}

// readingOf describes a node's clock. Once the cluster has had a real date, not even a trusted clock
// can return it to before the build: its battery is dead.
func (k *Keeper) readingOf(node uint64, now clock.Now, synchronised bool) agreement.Reading {
	synchronised = synchronised && (!k.dated || now.Wall.After(k.cfg.Built))
	return agreement.Reading{
		Node: node, Clock: originOf(now.Wall, now.Mono), Synchronised: synchronised, Plausible: synchronised || k.deps.Plausible(now.Wall),
	}
}
