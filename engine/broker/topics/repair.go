package topics

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"cairn/engine/broker/logrepair"
	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/damage"
	"cairn/engine/storage/seglog"
)

// Corruption in a log is handled in these steps:
//
//  1. A read, or opening the log, finds the corruption (seglog.DirConfig.OnCorrupt).
//  2. The replica is closed and reported offline, so that the controller elects another leader.
//  3. Package logrepair repairs the files on a separate goroutine, one replica at a time.
//  4. The replica is opened again, once it no longer leads in the epoch in which it was closed.
//
// If the repair has to wait for another replica, the log is opened as it is, and serves all but the
// corrupt batches. It is closed again when that replica is back.

// incident is unrepaired corruption in one file of a log.
type incident struct {
	cause   *seglog.CorruptionError
	outcome logrepair.Outcome // result of the last attempt; zero before the first
	due     bool              // a repair should be attempted now
	retryAt time.Duration     // earliest retry, unless an awaited replica comes back first
	backoff time.Duration
	// waitFor maps each broker whose replica the repair needs to its broker epoch at the last
	// attempt, or to 0 if the broker was offline.
	waitFor map[int32]int64
	accept  bool // an administrator has allowed the repair to discard records
}

// repairs is the state of all repairs of the node.
type repairs struct {
	owner    *owner
	damaged  []*part // partitions that have unrepaired corruption or wait to be reopened, oldest first
	running  *part
	stop     chan struct{}
	settling []message // pending AwaitRepairs and RetryRepairs calls
}

// partDamage is the state of one partition's repairs.
type partDamage struct {
	incidents []*incident
	closing   bool // the replica is being closed for a repair
	reopen    bool // reopen the replica once it has lost its leadership
	// repaired counts the repairs of each file since the log was last open. After repeatsMax
	// repairs the file is considered unrepairable.
	repaired     map[string]int
	unrepairable bool // no repair in place is possible
}

const (
	repeatsMax       = 3
	repairBackoffMin = 2 * time.Second
	repairBackoffMax = time.Hour
)

// repairing reports whether the corruption that keeps a partition offline is being repaired in place.
func (p *part) repairing() bool {
	return len(p.damage.incidents) > 0 && !p.damage.unrepairable || p.damage.reopen
}

// waitsForRepair reports whether the log has corruption that an attempted repair could not fix.
func (p *part) waitsForRepair() bool {
	return slices.ContainsFunc(p.damage.incidents, func(x *incident) bool { return x.outcome.State != "" })
}

func (r *repairs) onMessage(m *message) {
	o := r.owner
	switch m.kind {
	case msgCorrupt:
		if p := o.parts[seglog.TopicPartition(m.selection)]; p != nil && p.phase == phaseOpen {
			r.note(p, m.err)
		}
	case msgRepaired:
		r.onRepaired(m.part, m.repaired)
	case msgRetryRepairs:
		r.onRetry(m)
	case msgAwaitRepairs:
		r.settling = append(r.settling, *m)
	}
}

// restoreTopicID repairs the topic id file in a partition's directory, and reports whether the file
// was corrupt. If it was, the caller must treat the directory as this topic's, even if the file
// could not be rewritten.
func restoreTopicID(dir *seglog.Dir, tp seglog.TopicPartition, id seglog.ID, certain bool, to *reports) (corrupt bool, err error) {
	cause, err := dir.Integrity.RestoreTopicID(tp, id, certain)
	if cause != nil {
		to.rewritten(tp, cause)
	}
	return cause != nil || err != nil, err
}

// logConfig returns the settings with which the partition's log is opened or repaired.
func (p *part) logConfig() seglog.Config {
	cfg := p.config.Log
	if cp := p.topic.Partition(p.tp.Partition); cp != nil && cp.HasState {
		cfg.EpochsBelow = cp.LeaderEpoch + 1
	}
	return cfg
}

// checkEpoch checks the latest leader epoch in the log of a follower that is not in the ISR. If
// that epoch is above the partition's current leader epoch, the leader cannot tell the follower
// where their logs diverge. The follower's log is then treated as corrupt: it is renamed, and the
// partition is copied again in full.
func (r *repairs) checkEpoch(p *part, leaderEpoch int32) {
	if log := p.replica.View().Log; log.LatestEpoch() > leaderEpoch {
		r.note(p, &seglog.CorruptionError{
			File: log.Dir().Path() + "/" + p.tp.String(), Err: fmt.Errorf("the log has leader epoch %d, which is above the partition's current epoch %d", log.LatestEpoch(), leaderEpoch),
		})
	}
}

// repairedAs returns the file to repair when file is corrupt. Repairing a segment's .log file also
// repairs its offset and time indexes.
func repairedAs(file string) string {
	if ext := path.Ext(file); ext == ".index" || ext == ".timeindex" {
		return strings.TrimSuffix(file, ext) + ".log"
	}
	return file
}

// note schedules a repair for a corruption error, unless the file is already known to be corrupt.
func (r *repairs) note(p *part, err error) {
	o := r.owner
	d := &p.damage
	var cause *seglog.CorruptionError
	if !o.cfg.Repair || !errors.As(err, &cause) {
		return
	}
	if i := slices.IndexFunc(d.incidents, func(x *incident) bool { return repairedAs(x.cause.File) == repairedAs(cause.File) }); i >= 0 {
		if x := d.incidents[i]; x.cause.File != cause.File && cause.File == repairedAs(cause.File) {
			x.cause = cause // the index only seemed wrong because the .log file is corrupt
		}
		return
	}
	x := &incident{cause: cause, due: true, backoff: repairBackoffMin}
	if d.repaired[repairedAs(cause.File)] >= repeatsMax {
		x.due, d.unrepairable = false, true
		x.outcome = logrepair.Outcome{State: damage.Unrepairable, Detail: "the log still does not open after repeated repairs"}
	}
	d.incidents = append(d.incidents, x)
	if !slices.Contains(r.damaged, p) {
		r.damaged = append(r.damaged, p)
	}
	o.reports.found(p.tp, cause)
	r.publish(p)
}

// startDue starts the repairs and reopens that are due. It returns the time of the next retry, or 0
// if there is none.
func (r *repairs) startDue() (wake time.Duration) {
	o := r.owner
	for _, p := range slices.Clone(r.damaged) {
		d := &p.damage
		if o.parts[p.tp] != p || len(d.incidents) == 0 && !d.reopen {
			r.damaged = slices.DeleteFunc(r.damaged, func(other *part) bool { return other == p })
			continue
		}
		if p.fate.removes() || o.stopping != nil || p == r.running {
			continue
		}
		for _, x := range d.incidents {
			if at := r.retryDue(p, x); at > 0 && (wake == 0 || at < wake) {
				wake = at
			}
		}
		i := slices.IndexFunc(d.incidents, func(x *incident) bool { return x.due })
		switch {
		case i >= 0 && p.phase == phaseOpen:
			r.closePart(p)
		case i >= 0 && p.phase == phaseOffline && r.running == nil:
			r.start(p, d.incidents[i])
		case i < 0 && p.phase == phaseOffline && d.reopen && !r.leadsAsBefore(p):
			d.reopen, p.phase, p.err = false, phaseQueued, nil
			o.queue = append(o.queue, p)
		}
	}
	r.notifyRepaired()
	return wake
}

// retryDue marks a repair as due if another attempt may succeed now. It returns when to check
// again, or 0 if only a change of the cluster metadata or an administrator can help.
func (r *repairs) retryDue(p *part, x *incident) time.Duration {
	o := r.owner
	if x.due || x.outcome.State == damage.Unrepairable {
		return 0
	}
	reachable := len(x.waitFor) == 0
	for id, before := range x.waitFor {
		now := r.brokerEpoch(id)
		x.due = x.due || now != 0 && now != before || !p.topic.Partition(p.tp.Partition).Holds(id)
		reachable = reachable || now != 0
	}
	if x.due = x.due || reachable && o.now.Mono >= x.retryAt; x.due || !reachable {
		return 0
	}
	return x.retryAt
}

func (r *repairs) brokerEpoch(id int32) int64 {
	o := r.owner
	if b := o.applied.Broker(id); b != nil {
		return b.Epoch
	}
	return 0
}

// leadsAsBefore reports whether the cluster metadata still names this node as the leader, in the
// same leader epoch in which the replica was closed for repair. If so, reopening must wait for a
// new election, because a reopened log cannot lead in an epoch of which it already has records.
func (r *repairs) leadsAsBefore(p *part) bool {
	o := r.owner
	cp := p.topic.Partition(p.tp.Partition)
	return cp != nil && o.applied.LeaderOf(cp) == o.cfg.BrokerID && cp.LeaderEpoch == p.epoch
}

func (r *repairs) closePart(p *part) {
	o := r.owner
	p.damage.closing = true
	o.setServed(p, false)
	o.closePart(p)
	o.table.set(p.tp.Topic, p.tp.Partition, entry{err: fmt.Errorf("%w: %s is being repaired", ErrOffline, p.describe())})
}

// closed is called when a replica has been closed so that its files can be repaired.
func (r *repairs) closed(p *part) {
	o := r.owner
	p.damage.closing, p.replica = false, nil
	p.phase, p.err = phaseOffline, fmt.Errorf("%w: %s: %w", ErrOffline, p.describe(), p.damage.incidents[0].cause)
	if p.fate.removes() {
		o.pursueFate(p)
	}
}

func (r *repairs) start(p *part, x *incident) {
	o := r.owner
	dir := o.directory(p.chosenDir)
	if x.due = false; dir == nil {
		return
	}
	req := logrepair.Request{
		Dir: dir, Partition: p.tp, TopicID: seglog.ID(p.topicID), Config: p.logConfig(), File: x.cause.File,
		Peers: r.peersOf(p), Internal: p.config.Internal || catalog.IsProtected(p.tp.Topic), AcceptLoss: x.accept, Stop: r.stop,
	}
	if catalog.IsPrivate(p.tp.Topic) { // its service recovers from a gap, and reports it
		req.Internal = false
	}
	x.waitFor = map[int32]int64{}
	for _, peer := range req.Peers {
		x.waitFor[peer.ID] = r.brokerEpoch(peer.ID)
	}
	p.phase, r.running = phaseRepairing, p
	done := &repaired{incident: x}
	// Use a plain goroutine, because a repair waits for other nodes, and work passed to
	// Runtime.Spawn must not do that. Shutdown waits for this goroutine.
	go func() {
		done.outcome, done.err = logrepair.Repair(req)
		o.inbox.Post(message{kind: msgRepaired, part: p, repaired: done})
	}()
}

// repaired is the result of one repair attempt.
type repaired struct {
	incident *incident
	outcome  logrepair.Outcome
	err      error
}

// errUnregistered is the error for a read from a replica whose broker is not registered.
var errUnregistered = errors.New("the broker is not registered")

// peersOf returns the other replicas of a partition: the leader, then the ISR, then the rest.
func (r *repairs) peersOf(p *part) (peers []logrepair.Peer) {
	o := r.owner
	cp := p.topic.Partition(p.tp.Partition)
	if cp == nil {
		return nil
	}
	leader, topic, index := o.applied.LeaderOf(cp), p.topicID, p.tp.Partition
	for _, id := range slices.Concat([]int32{leader}, cp.ISR, cp.Replicas) {
		if id == catalog.NoLeader || id == o.cfg.BrokerID || slices.ContainsFunc(peers, func(x logrepair.Peer) bool { return x.ID == id }) {
			continue
		}
		peer := logrepair.Peer{ID: id, LeaderEpoch: -1, Read: func(int64) (seglog.Intact, error) { return seglog.Intact{}, errUnregistered }}
		if id == leader {
			peer.LeaderEpoch = cp.LeaderEpoch
		}
		if read := o.deps.ReadIntact; read != nil && o.applied.Broker(id) != nil {
			peer.Read = func(offset int64) (seglog.Intact, error) { return read(id, topic, index, offset) }
		}
		peers = append(peers, peer)
	}
	return peers
}

func (r *repairs) onRepaired(p *part, res *repaired) {
	o := r.owner
	p.phase, r.running = phaseOffline, nil
	switch {
	case o.stopping != nil:
		o.forget(p)
		o.finishStop()
		return
	case p.fate.removes():
		o.pursueFate(p)
		return
	}
	d, x, before := &p.damage, res.incident, res.incident.outcome
	x.outcome, d.reopen = res.outcome, true
	switch {
	case errors.Is(res.err, logrepair.ErrNotRepairable) || errors.Is(res.err, seglog.ErrFailed):
		x.outcome = logrepair.Outcome{State: damage.Unrepairable, Detail: res.err.Error()}
		d.unrepairable, d.reopen = true, false
	case res.err != nil:
		x.outcome = logrepair.Outcome{State: damage.Repairing, Detail: "the repair failed and will be retried: " + res.err.Error()}
		r.note(p, res.err)
	case res.outcome.State == damage.Repaired || res.outcome.State == damage.Lost:
		d.incidents = slices.DeleteFunc(d.incidents, func(other *incident) bool { return other == x })
		if d.unrepairable = false; d.repaired == nil {
			d.repaired = map[string]int{}
		}
		d.repaired[repairedAs(x.cause.File)]++
	}
	for id := range x.waitFor {
		if !slices.Contains(x.outcome.WaitFor, id) {
			delete(x.waitFor, id)
		}
	}
	x.retryAt, x.backoff = o.now.Mono+x.backoff, min(2*x.backoff, repairBackoffMax)
	x.accept = x.accept && (res.err != nil || x.due)
	if x.outcome.State != before.State || x.outcome.Detail != before.Detail {
		o.reports.ended(p.tp, x.cause, x.outcome)
	}
	r.publish(p)
	if o.misplaced(p) {
		o.moveTo(p)
	}
	o.recreateIfLost(p)
}

// forget clears a replica's corruption and data loss reports when its log is discarded or moved.
func (r *repairs) forget(p *part) {
	o := r.owner
	p.damage = partDamage{}
	o.reports.setLosses(p.tp, nil)
	r.publish(p)
}

// onRetry makes the repairs of the selected partitions due immediately.
func (r *repairs) onRetry(m *message) {
	for _, p := range r.damaged {
		for _, x := range p.damage.incidents {
			if m.selection.has(p.tp) {
				x.due, x.accept = true, x.accept || m.more
			}
		}
	}
	r.settling = append(r.settling, *m)
}

// notifyRepaired completes the AwaitRepairs and RetryRepairs calls whose partitions have no repair
// or reopen pending.
func (r *repairs) notifyRepaired() {
	o := r.owner
	r.settling = slices.DeleteFunc(r.settling, func(m message) bool {
		for _, p := range o.parts {
			busy := p.damage.reopen || p.phase == phaseQueued || p.phase == phaseOpening || p.phase == phaseRepairing ||
				slices.ContainsFunc(p.damage.incidents, func(x *incident) bool { return x.due })
			if busy && m.selection.has(p.tp) && o.stopping == nil {
				return false
			}
		}
		m.settled()
		return true
	})
}
