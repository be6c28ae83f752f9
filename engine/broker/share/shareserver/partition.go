package shareserver

import (
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/broker/group"
	"cairn/engine/broker/kafkaserver"
	"cairn/engine/broker/replica"
	"cairn/engine/broker/share"
	"cairn/engine/kafka/settings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// crowdedLocksMax replaces share.partition.max.record.locks while the server's memory is full, so
// that all groups continue with fewer records in flight.
const crowdedLocksMax = 16

// partition is a share-partition on its leader, for one load of its state.
type partition struct {
	s           *Server
	queue       *queue
	id          group.Partition
	replica     kafkaserver.Replica
	leaderEpoch atomic.Int32 // changes only with mu held
	waiters     waiters

	// mu protects the fields below. It is held during reads of the log, but never while waiting for
	// another goroutine.
	mu        sync.Mutex
	window    *share.Window // nil until the state is loaded
	dropped   bool
	bytes     int64       // of the window, as counted in Server.bytes
	timer     *time.Timer // expires locks at timerAt, unless that is 0
	timerAt   time.Duration
	usedUntil time.Duration // sweepInterval after the last fetch
	store     storeState
	lettering bool // a goroutine writes dead letters
	blockage  blockage
}

// leads reports whether both the replica and the metadata still show this leader epoch.
func (p *partition) leads(v *replica.View) bool {
	t := live(p.s.deps.Catalog().TopicByID(p.id.Topic))
	if t == nil || v.Err != nil || !v.Leader || v.LeaderEpoch != p.leaderEpoch.Load() {
		return false
	}
	at := t.Partition(p.id.Number)
	return at != nil && at.LeaderEpoch == p.leaderEpoch.Load()
}

// followEpoch moves the partition to its replica's leader epoch, so that acquisition locks survive a
// change of the followers. It returns false if the partition must be dropped. If another leader has
// loaded the state in between, the coordinator fences the check. p.mu is held.
func (p *partition) followEpoch() bool {
	v, epoch := p.replica.View(), p.leaderEpoch.Load()
	if v.Err != nil || !v.Leader {
		return false
	}
	if v.LeaderEpoch == epoch {
		return true
	}
	if p.window == nil {
		return false
	}
	if _, end := v.Log.EpochEnd(epoch); end < p.window.End() {
		return false
	}
	p.leaderEpoch.Store(v.LeaderEpoch)
	p.store.checks++
	return true
}

// inUse reports whether a member holds records or has fetched recently. p.mu is held.
func (p *partition) inUse() bool {
	return p.window != nil && (p.window.Deadline() != 0 || p.s.now() < p.usedUntil)
}

// idle reports whether dropping the partition would lose nothing. p.mu is held.
func (p *partition) idle() bool {
	return p.window == nil || !p.store.running && !p.lettering && !p.inUse()
}

// dropIf discards the partition if a condition holds, which it evaluates with p.mu held.
func (p *partition) dropIf(condition func() bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.dropped && condition() {
		p.drop()
	}
}

// drop discards the partition. The next request loads it again. p.mu is held.
func (p *partition) drop() {
	p.dropped, p.window = true, nil
	p.s.sessions.forget(p, false)
	p.s.bytes.Add(-p.bytes)
	p.s.ledger.update(p, false, func(r *Report) { r.StateError, r.DeadLetterError, r.BlockedBy, r.DeadLettersWaiting = "", "", "", 0 })
	if p.timer != nil {
		p.timer.Stop()
	}
	p.store.confirm(fail(kerr.NotLeaderForPartition, ""), func(confirmation) bool { return true })
	p.waiters.unwatch()
}

// configure gives the window the group's current settings, and returns them. p.mu is held.
func (p *partition) configure() *settings.ShareGroup {
	g := p.queue.settings(p.s.deps.Catalog())
	p.window.Rules = share.Rules{Lock: g.Lock, DeliveriesMax: g.DeliveriesMax, LocksMax: g.LocksMax, Renew: g.Renew, DeadLetters: g.DeadLetterTopic != ""}
	if p.s.bytes.Load() > p.s.bytesMax() {
		p.window.Rules.LocksMax = crowdedLocksMax
	}
	return g
}

// change calls f with p.mu held, unless the state is not loaded, and wakes a waiting fetch.
func (p *partition) change(f func(w *share.Window)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.window != nil {
		p.configure()
		f(p.window)
		p.settle()
		p.waiters.wake()
	}
}

// settle carries out the effects of changes to the window. p.mu is held.
func (p *partition) settle() {
	w := p.window
	if w.Counts.Missing > 0 && !p.compacted() {
		w.Counts.Missing = 0 // a restore leaves gaps for markers, and corruption has its own findings
	}
	p.s.ledger.count(w.Counts)
	p.store.losses = p.store.losses.Plus(w.Counts.Losses())
	p.s.bytes.Add(w.Bytes() - p.bytes)
	w.Counts, p.bytes = share.Counts{}, w.Bytes()
	if at := w.Deadline(); at != 0 && (p.timerAt == 0 || at < p.timerAt) {
		if p.timer != nil {
			p.timer.Stop()
		}
		p.timerAt, p.timer = at, time.AfterFunc(max(at-p.s.now(), time.Millisecond), p.expire)
	}
	p.noteBlockage()
	p.startStore()
}

func (p *partition) expire() {
	p.change(func(w *share.Window) {
		p.timerAt = 0
		w.Expire(p.s.now())
	})
}

func (p *partition) release(member string) { p.change(func(w *share.Window) { w.Release(member) }) }

// acknowledge applies acknowledgements, and returns the channel for their outcome. Even those that
// change nothing wait for the state to be stored, because they may repeat unconfirmed ones.
func (p *partition) acknowledge(member string, all []share.Acknowledgement) <-chan failure {
	done, loaded := make(chan failure, 1), false
	p.change(func(w *share.Window) {
		loaded = true
		now := p.s.now()
		if f := fail(w.Acknowledge(now, member, all)); f.failed() || w.Version() == p.store.version {
			done <- f
		} else {
			p.store.waiting = append(p.store.waiting, confirmation{w.Version(), now, done})
		}
	})
	if !loaded {
		done <- fail(kerr.InvalidRecordState, "The member has acquired no records from this leader of the partition.")
	}
	return done
}
