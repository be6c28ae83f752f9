package ensemble

import (
	"time"

	"go.etcd.io/raft/v3"

	"cairn/engine/ensemble/keeper"
	"cairn/engine/ensemble/membership"
	"cairn/engine/ensemble/raftlog"
	"cairn/engine/ensemble/repair"
	"cairn/platform/clock"
)

// owner is the raft loop: what only the ensemble's goroutine touches. It changes the tree and the
// attachments under Ensemble.mu. Its parts have state of their own, and share the loop.
type owner struct {
	*loop
	writes    *writes
	elections *elections
	sessions  *sessions
	flushes   *flushes
	reads     reads
	snap      *snapshots
	trees     *repair.Trees
	salvager  *salvager  // nil unless the log is corrupt
	restore   *restoring // on its way; nil when none is
	dropped   []uint64   // restores that failed, whose parts are to be unstaged

	nextTick  time.Duration
	nextState time.Duration // when the leader is told again what this node can run
	raising   bool          // newer rules are being proposed
	secretRun bool          // a secret is being proposed
	acts      []Act         // the last ones of this node, while it leads

	quotas   overQuota
	roles    []func(Leadership)
	toldRole Leadership

	incoming *repair.Snapshot // what raft was told of in this step
	replaced bool             // the users' part of the tree is another since the subscribers were told last
}

// newOwner connects the parts. become and the members are still to come.
func newOwner(e *Ensemble, log *raftlog.Log, r *raftlog.Recovered, keep *keeper.Keeper) *owner {
	l := &loop{e: e, log: log, applied: r.Snapshot.Index, term: r.HardState.Term}
	o := &owner{loop: l, reads: reads{loop: l}, flushes: &flushes{loop: l, vote: r.HardState.Vote}}
	gathering := gathering{delay: max(e.cfg.FlushDelay, 0)}
	o.writes = &writes{loop: l, pending: make(map[origin]*proposal), gathering: gathering, up: uplink{gathering: gathering}}
	o.elections = &elections{loop: l, writes: o.writes, ended: make(map[uint64]bool)}
	o.sessions = &sessions{loop: l, writes: o.writes, reads: &o.reads, keep: keep}
	o.trees = repair.NewTrees(e.cfg.Box, &l.raft)
	o.snap = &snapshots{loop: l, reads: &o.reads, flushes: o.flushes, repair: memoryRepair{loop: l, flushes: o.flushes}}
	return o
}

// loop is what the owner's parts share: the time of this step, and how this node stands in raft.
// The owner changes it. Its parts only ask for another round (again), or for the end (doom).
type loop struct {
	e    *Ensemble
	log  *raftlog.Log
	node *raft.RawNode
	disk *storage

	now     clock.Now
	applied uint64 // the index of the last entry in the tree
	term    uint64 // of the last hard state that was appended
	raft    membership.Raft
	members *membership.Members

	again  bool  // something changed that tend must look at in this step
	doomed error // what ends this node's ensemble, found where it cannot be ended: the lock was held
	over   bool
}

// wrong tells whether this node's tree is not that of the others.
func (l *loop) wrong() bool { return l.e.wantsTree.Load() }

// doom ends this node's ensemble as soon as the owner looks: the lock may be held.
func (l *loop) doom(err error) { l.doomed = err }

// Step is the ensemble's: take what arrived, let time pass, then do everything that raft has ready.
func (o *owner) Step(now clock.Now, batch []message) time.Duration {
	o.now, o.raft.Now = now, now.Mono
	if o.over {
		for i := range batch {
			o.refuse(&batch[i])
		}
		return 0
	}
	for i := range batch {
		o.take(&batch[i])
		if o.over {
			for j := i + 1; j < len(batch); j++ {
				o.refuse(&batch[j])
			}
			return 0
		}
	}
	o.tick()
	for again := true; again && !o.ends(); again = o.again {
		o.again = false
		o.tend()
		o.writes.hand()
		o.drain()
	}
	o.incoming = nil // raft did not want it: this node is not so far behind any more
	o.publish()
	return o.wake()
}

// ends tells whether this node's ensemble is over, and ends it when one of its parts has found a
// reason to.
func (o *owner) ends() bool {
	if o.doomed != nil {
		o.fail(o.doomed)
	}
	return o.over
}

// tick lets raft's time pass. A node that is alone and leads needs none: nobody waits for its
// heartbeats.
func (o *owner) tick() {
	if o.nextTick == 0 {
		o.nextTick = o.now.Mono + o.elections.beat()
	}
	if o.raft.Alone() && o.raft.Leads() {
		o.nextTick = 0
		return
	}
	if o.raft.Lead == raft.None && o.raft.Leaderless == 0 && !o.members.Limbo() {
		o.elections.look()
	}
	mute := o.members.Mute()
	o.elections.missLeader()
	o.do(o.members.Ask())
	if o.salvager != nil {
		o.salvager.ask()
	}
	o.awaitLeader()
	o.writes.answerSettled(false)
	if !mute {
		o.elections.campaign()
		o.elections.suspect() // and stands at the next step: what has arrived in this one may have brought another leader
	}
	o.elections.awaitSuccessor()
	o.writes.up.expire(o.writes)
	o.sessions.tendMoves()
	for n := 0; o.now.Mono >= o.nextTick; n++ {
		if n < electionTicks && !mute { // a node that was stopped for an hour does not owe raft an hour of ticks
			o.node.Tick()
			o.reads.tick()
		}
		o.nextTick += o.elections.beat()
	}
}

// wake is when the owner has something to do though nothing arrives; 0: never.
func (o *owner) wake() time.Duration {
	if o.over {
		return 0
	}
	wake := o.nextTick
	at := func(t time.Duration) {
		if wake == 0 || t < wake {
			wake = t
		}
	}
	if o.elections.campaignAt != 0 {
		at(o.elections.campaignAt)
	}
	if o.raft.Ready {
		at(o.sessions.nextKeep)
	}
	if len(o.writes.gathered) > 0 {
		at(o.writes.gathering.until(o.now.Mono))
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
	if o.disk.room.retryAt != 0 && !o.flushes.flushing {
		at(o.disk.room.retryAt)
	}
	if o.restore != nil && o.restore.Wake() != 0 {
		at(o.restore.Wake())
	}
	return wake
}

// tend does what a leader owes the tree: a secret, the end of sessions that were silent, the end of
// containers and TTL nodes. All are proposals like any other, judged again when they are applied.
// It also opens the doors when it may.
func (o *owner) tend() {
	o.reads.ask()
	if o.writes.tendHeld(); !o.writes.holding() {
		o.writes.unpark()
	}
	o.sessions.tendLocals()
	o.learn()
	o.sessions.reportTouched()
	o.reportState()
	o.judge()
	o.mend()
	o.snap.writeIfDue()
	o.writeDisk()
	o.do(o.members.StandForDisk())
	o.tellPromises()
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
			o.sessions.keepOrder()
		}
	}
	o.serve()
}
