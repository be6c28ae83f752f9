package shareserver

import (
	"crypto/rand"
	"encoding/binary"
	"slices"
	"time"

	"cairn/engine/broker/group"
	"cairn/engine/broker/share"
	"cairn/engine/broker/share/sharegroup"

	"github.com/twmb/franz-go/pkg/kerr"
)

// reportAfter is how long the coordinator may fail before a Report says so. Elections are shorter.
const reportAfter = 30 * time.Second

// storeState is what a partition knows about its state at the coordinator.
type storeState struct {
	running         bool   // a goroutine loads or writes the state
	owner, sequence uint64 // see sharegroup.Store
	version         uint64 // the window's last stored version
	// losses has all losses since the load, and storedLosses those up to the stored version.
	losses, storedLosses share.Losses
	// No records are delivered while checked < checks. Each new session asks for a check, because
	// an operator may have reset or deleted the group while it had no members.
	checks, checked uint64
	background      bool // the current load or check is for partition.catchUp
	waiting         []confirmation
	refusal         *sharegroup.Response // of the last attempt, if it failed
}

// confirmation is an acknowledgement that waits for a version of the window to be stored.
type confirmation struct {
	version uint64
	since   time.Duration
	done    chan<- failure
}

func (s *storeState) confirm(outcome failure, chosen func(confirmation) bool) {
	s.waiting = slices.DeleteFunc(s.waiting, func(c confirmation) bool {
		if !chosen(c) {
			return false
		}
		c.done <- outcome
		return true
	})
}

// needsStore reports whether there is work for the coordinator. p.mu is held.
func (p *partition) needsStore() bool {
	return !p.dropped && (p.window == nil || p.window.Version() != p.store.version || p.store.checked < p.store.checks)
}

// startStore starts that work. p.mu is held.
func (p *partition) startStore() {
	if !p.store.running && p.needsStore() {
		p.store.running = p.s.spawn(p.runStore)
	}
}

func (p *partition) runStore() {
	p.mu.Lock()
	defer p.mu.Unlock()
	succeeded, failures := p.s.now(), 0
	for p.needsStore() && p.s.ctx.Err() == nil {
		step, loaded := p.load, p.window != nil
		if loaded {
			step = p.write
		}
		switch a := step(); {
		case p.dropped:
		case a.Err == nil:
			if p.store.refusal != nil {
				p.s.ledger.update(p, false, func(r *Report) { r.StateError = "" })
				p.waiters.wake()
			}
			succeeded, failures, p.store.refusal = p.s.now(), 0, nil
			p.finishCatchUp()
			p.startLetters()
		case a.Err == kerr.FencedStateEpoch, a.Err == kerr.GroupIDNotFound && (loaded || p.store.background), !p.followEpoch():
			p.drop()
		default:
			p.storeFailed(a, succeeded)
			p.mu.Unlock()
			p.s.backOff(failures)
			p.mu.Lock()
			failures++
		}
	}
	p.store.running = false
}

func (p *partition) storeFailed(a *sharegroup.Response, succeeded time.Duration) {
	now := p.s.now()
	p.store.refusal = a
	p.store.confirm(errNotStored(), func(c confirmation) bool { return now-c.since >= storeTimeout })
	p.s.ledger.storeFailures.Inc()
	if now-succeeded >= reportAfter && a.Err != kerr.GroupIDNotFound {
		p.s.ledger.update(p, true, func(r *Report) { r.StateError = a.Message })
	}
	p.waiters.wake()
}

func errNotStored() failure {
	return fail(kerr.CoordinatorNotAvailable, "The group's coordinator has not stored the acknowledgements in time.")
}

// send sends a state to the coordinator. p.mu is held, but released during the wait.
func (p *partition) send(state share.State, losses share.Losses) *sharegroup.Response {
	q := &sharegroup.Store{
		Target: group.To(p.queue.id), Owner: p.store.owner, Sequence: p.store.sequence, Background: p.store.background,
		Offset: sharegroup.Offset{Partition: p.id, State: state, LeaderEpoch: p.leaderEpoch.Load()},
		Losses: losses,
	}
	p.mu.Unlock()
	defer p.mu.Lock()
	if q.Sequence == 0 {
		q.First = p.s.deps.FirstOffset(p.id)
	}
	return p.s.relay.store(q)
}

func (p *partition) load() *sharegroup.Response {
	if p.store.owner == 0 {
		var b [8]byte
		_, _ = rand.Read(b[:]) // never fails
		p.store.owner = binary.BigEndian.Uint64(b[:]) | 1
	}
	initial, err := p.initialOffset()
	if err != nil {
		return sharegroup.Refuse(kerr.KafkaStorageError, err.Error())
	}
	checks := p.store.checks
	var losses share.Losses
	if g := p.queue.settings(p.s.deps.Catalog()); !g.Earliest && g.Lookback == 0 {
		losses[share.Skipped] = max(initial-p.replica.View().Start, 0)
	}
	a := p.send(share.StartAt(initial), losses)
	if a.Err != nil || p.dropped {
		return a
	}
	if p.window, err = share.Restore(a.Offsets[0].State); err != nil {
		return sharegroup.Refuse(kerr.CorruptMessage, err.Error())
	}
	// An unclean election or cairn.durability=replicated may have lost records that the state
	// covers. New records have their offsets, in a later leader epoch.
	v := p.replica.View()
	if !p.leads(v) {
		return sharegroup.Refuse(kerr.FencedStateEpoch, "")
	}
	p.window.Truncate(v.End)
	_, end := v.Log.EpochEnd(a.Offsets[0].LeaderEpoch)
	p.window.Truncate(end)
	if g := p.configure(); a.Created && !g.Earliest && g.Lookback == 0 {
		p.window.Counts.Skipped = max(p.window.End()-v.Start, 0)
	}
	p.settle()
	p.store.checked = checks
	p.waiters.wake()
	return a
}

// initialOffset applies share.auto.offset.reset.
func (p *partition) initialOffset() (int64, error) {
	g, v := p.queue.settings(p.s.deps.Catalog()), p.replica.View()
	switch {
	case v.Err != nil:
		return 0, v.Err
	case g.Earliest:
		return v.Start, nil
	case g.Lookback > 0:
		since := max(p.s.deps.Clock.Now().UnixMilli()-g.Lookback.Milliseconds(), 0)
		if found, ok, err := v.Log.OffsetForTimestamp(since, v.HighWatermark); ok || err != nil {
			return found.Offset, err
		}
	}
	return v.HighWatermark, nil
}

func (p *partition) write() *sharegroup.Response {
	p.store.sequence++
	version, checks, losses := p.window.Version(), p.store.checks, p.store.losses
	a := p.send(p.window.State(), losses)
	if a.Err == nil {
		p.store.storedLosses = losses
		if p.store.checked < checks {
			p.waiters.wake()
		}
		p.store.version, p.store.checked = version, checks
		p.store.confirm(failure{}, func(c confirmation) bool { return c.version <= version })
	}
	return a
}
