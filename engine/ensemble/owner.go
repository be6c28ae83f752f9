package ensemble

import (
	"time"

	"go.etcd.io/raft/v3"

	"cairn/engine/ensemble/membership"
	"cairn/engine/ensemble/raftlog"
	"cairn/engine/ensemble/reaper"
	"cairn/engine/ensemble/repair"
	"cairn/platform/clock"
)

// owner is the state of the raft loop. Only the ensemble's goroutine accesses it. That goroutine
// holds Ensemble.mu when it modifies the tree or the map from sessions to connections. Each
// component (writes, elections and so on) has its own state, and all components embed the same loop
// struct.
type owner struct {
	*loop
	writes    *writes
	elections *elections
	sessions  *sessions
	flushes   *flushes
	reads     reads
	snap      *snapshots
	trees     *repair.Trees
	conflicts *conflicts
	history   *history
	salvager  *salvager  // nil unless the log is corrupt
	restore   *restoring // the restore in progress, or nil
	dropped   []uint64   // failed restores whose partly built tree must be dropped

	nextTick   time.Duration
	lateUntil  time.Duration // ticks before this time have no timer of their own (idle.go)
	appendedAt time.Duration // when the log last changed
	nextState  time.Duration // when to report this node's build to the leader again
	raising    bool          // an entry that upgrades the apply semantics is in flight
	secretRun  bool          // the secret for session passwords is being proposed
	acts       []Act         // this leader's latest automatic membership changes

	quotas       overQuota
	roles        []func(Leadership)
	notifiedRole Leadership

	incoming *repair.Snapshot // the snapshot offered to raft in this step
	replaced bool             // a backup was restored since subscribers were last notified
}

// newOwner creates and connects the components of the raft loop. The caller must still set the
// members field and call startRaft.
func newOwner(e *Ensemble, log *raftlog.Log, r *raftlog.Recovered, keep *reaper.Reaper) *owner {
	l := &loop{e: e, log: log, applied: r.Snapshot.Index, term: r.HardState.Term}
	o := &owner{loop: l, reads: reads{loop: l}, flushes: &flushes{loop: l, vote: r.HardState.Vote}}
	gathering := gathering{delay: max(e.cfg.FlushDelay, 0)}
	o.writes = &writes{loop: l, pending: make(map[origin]*proposal), gathering: gathering, up: uplink{gathering: gathering}}
	o.elections = &elections{loop: l, writes: o.writes, ended: make(map[uint64]bool), pace: pace{heartbeat: e.cfg.HeartbeatInterval}}
	o.sessions = &sessions{loop: l, writes: o.writes, reads: &o.reads, keep: keep}
	o.conflicts = &conflicts{loop: l, elections: o.elections, reads: &o.reads, stopServing: o.stopServing}
	o.history = &history{loop: l, writes: o.writes}
	o.trees = repair.NewTrees(e.cfg.NodeID, &l.raft)
	o.snap = &snapshots{loop: l, reads: &o.reads, flushes: o.flushes, repair: memoryRepair{loop: l, flushes: o.flushes}}
	return o
}

// loop is the state that the components of the raft loop share: the time of the current step and
// this node's raft state. Only the methods of type owner modify it. Components may only request
// another iteration, by setting the again field, or a shutdown, by calling failLater.
type loop struct {
	e    *Ensemble
	log  *raftlog.Log
	node *raft.RawNode
	disk *storage

	now     clock.Now
	applied uint64 // the index of the last entry in the tree
	term    uint64 // the term in the last appended hard state
	raft    membership.Raft
	members *membership.Members

	again bool  // state changed, so this step must run owner.maintain again
	fatal error // a fatal error found while the lock was held
	over  bool
}

// diverged reports whether this node's tree differs from the other nodes' trees.
func (l *loop) diverged() bool { return l.e.wantsTree.Load() }

// failLater records a fatal error, which stops the ensemble at the raft loop's next check. Unlike
// owner.fail, it may be called with the lock held.
func (l *loop) failLater(err error) { l.fatal = err }

// Step runs one iteration of the raft loop: it handles the messages in batch, advances time, and
// processes raft's Ready.
func (o *owner) Step(now clock.Now, batch []message) time.Duration {
	o.e.withdrawal.steps.Add(1)
	defer o.e.withdrawal.steps.Add(1)
	o.now, o.raft.Now = now, now.Mono
	if o.over {
		for i := range batch {
			o.refuse(&batch[i])
		}
		return 0
	}
	o.elections.notePause()
	// Deferred ticks run before the messages, as they would have with a timer.
	o.runTicks(min(now.Mono, o.lateUntil-1))
	for i := range batch {
		if superseded(batch[i:]) {
			continue
		}
		o.take(&batch[i])
		if o.over {
			for j := i + 1; j < len(batch); j++ {
				o.refuse(&batch[j])
			}
			return 0
		}
	}
	o.elections.publishPace()
	o.tick()
	for again := true; again && !o.ends(); again = o.again {
		o.again = false
		o.maintain()
		o.writes.submit(o.flushes)
		o.drain()
	}
	// If raft ignored a received snapshot because this node has caught up anyway, release the
	// snapshot's tree.
	o.incoming = nil
	o.publish()
	o.lateUntil = o.deferTicks()
	o.elections.wakeAt = o.wake()
	return o.elections.wakeAt
}

// ends reports whether this node's ensemble has stopped. If failLater has recorded a fatal error,
// ends stops the ensemble first.
func (o *owner) ends() bool {
	if o.fatal != nil {
		o.fail(o.fatal)
	}
	return o.over
}

// tick advances raft's clock and runs the timers. A standalone leader needs no ticks, because it
// sends no heartbeats.
func (o *owner) tick() {
	if o.nextTick == 0 {
		o.nextTick = o.now.Mono + o.elections.beatInterval()
	}
	if o.raft.Alone() && o.raft.Leads() {
		o.nextTick = 0
		return
	}
	if o.raft.Lead == raft.None && o.raft.Leaderless == 0 && !o.members.Limbo() {
		o.elections.beginLeaderless()
	}
	mute := o.members.Mute()
	o.history.skipTerms()
	o.elections.forgetSilentLeader()
	o.do(o.members.Poll())
	if o.salvager != nil {
		o.salvager.poll()
	}
	o.enforceContact()
	o.awaitLeader()
	o.writes.respondToSettled(false)
	if mute {
		o.elections.campaignAt = 0 // a time in the past would keep waking the loop
	} else {
		o.elections.campaign()
		// A campaign scheduled here starts in the next step at the earliest, because this step's
		// messages may still reveal a new leader.
		o.elections.scheduleCampaign()
	}
	o.elections.awaitSuccessor()
	o.writes.up.expire(o.writes)
	o.sessions.retryMoves()
	o.runTicks(o.now.Mono)
}

// runTicks gives raft the ticks that were due at or before the given time.
func (o *owner) runTicks(until time.Duration) {
	for n := 0; o.nextTick != 0 && until >= o.nextTick; n++ {
		// After a long pause of the process, give raft at most one election timeout's worth of the
		// missed ticks.
		if n < electionTicks && (o.raft.Lead != raft.None || !o.members.Mute()) {
			o.elections.beat()
			o.reads.tick()
		}
		o.nextTick += o.elections.beatInterval()
	}
}

// wake returns the time of the raft loop's next timer, or 0 if there is none.
func (o *owner) wake() time.Duration {
	if o.over {
		return 0
	}
	wake := max(o.nextTick, o.lateUntil)
	at := func(t time.Duration) {
		if wake == 0 || t < wake {
			wake = t
		}
	}
	if o.elections.campaignAt != 0 {
		at(o.elections.campaignAt)
	}
	if deadline := o.elections.contactDeadline(); deadline > o.now.Mono {
		at(deadline)
	}
	if o.raft.Ready {
		at(o.sessions.nextKeep)
	}
	if len(o.writes.gathered) > 0 {
		at(o.writes.submitAt(o.flushes))
	}
	if len(o.writes.up.gathered) > 0 {
		at(o.writes.up.gathering.until(o.now.Mono))
	}
	if len(o.sessions.moves) > 0 {
		at(o.sessions.movesAt)
	}
	if b := o.snap.backup; b != nil && b.cut == nil {
		at(b.failAt)
	}
	if o.disk.device.retryAt != 0 && !o.flushes.flushing {
		at(o.disk.device.retryAt)
	}
	if o.restore != nil && o.restore.Wake() != 0 {
		at(o.restore.Wake())
	}
	return wake
}

// maintain runs the background work that is due, and starts serving clients once that is possible.
// On the leader, the work includes creating the secret from which session passwords are derived,
// and expiring sessions, containers and TTL znodes. The leader does these through ordinary
// proposals, which are validated again when they are applied.
func (o *owner) maintain() {
	o.stayWithdrawn()
	o.reads.request()
	if o.writes.resolveHeld(); !o.writes.holding() {
		o.writes.unpark()
	}
	o.sessions.expireLocals()
	o.publishLearners()
	o.sessions.reportTouched()
	o.reportState()
	o.compareDigests()
	o.repairTree()
	o.conflicts.resolve()
	o.history.record()
	o.snap.writeIfDue()
	o.writeDisk()
	o.do(o.members.StandForDisk())
	o.sendPromises()
	o.snap.backupIfDue()
	if r := o.restore; r != nil {
		o.restoreNext(r, r.Due(o.now.Mono))
	}
	o.unstage()
	if o.raft.Ready {
		o.ensureSecret()
		o.do(o.members.Tend(o.writes.stampNow(), o.writes.reconfiguring()))
		o.raiseRules()
		if o.now.Mono >= o.sessions.nextKeep {
			o.sessions.excuseSilence(o.elections)
			o.sessions.runReaper()
		}
	}
	o.serve()
}
