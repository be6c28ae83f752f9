package topics

import (
	"errors"
	"slices"
	"time"

	"cairn/engine/broker/replica"
	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/seglog"
)

// A replica is outdated when compaction on its leader has removed tombstones or markers that the
// replica never received (partition.ErrOutdated). It is then copied again:
//
//  1. Once it is not in the ISR, it is closed, its log is set aside, and an empty log is opened.
//  2. The leader's records are replicated into the empty log, as for a new replica.
//  3. When the replica is back in the ISR, the outdated log is deleted.
//
// The cluster does not rely on the replica's data in between, so a crash at any step is harmless.

// recopy holds a partition's state for copying an outdated replica again. A replica is outdated if
// it missed tombstones or transaction markers that the leader has since compacted away. The state
// covers both the local replica and, on a leader, the followers that are copying the compacted log.
type recopy struct {
	keepsOutdated bool // the renamed, outdated log still exists next to the open log
	copiers       copiers
}

const (
	// copyPauses is how long after its last fetch a follower is assumed to be still copying the
	// compacted log. The unit is log.cleaner.backoff.ms, which gives one minute by default.
	copyPauses = 4
	// purgeDelayMax is how long followers that copy the compacted log can delay the removal of
	// tombstones and markers. A follower that never finishes, for example because its disk is full,
	// must not make the leader's log grow forever.
	purgeDelayMax = 7 * 24 * time.Hour
)

// copiers makes a leader keep expired tombstones and markers while followers copy its compacted
// log, because removing them would force those followers to start over. This is only an
// optimization; safety does not depend on it.
type copiers struct {
	seen        bool
	since, last time.Duration
}

// hold reports whether compaction must keep expired tombstones and markers for now. The fetched
// argument is true if a follower has fetched from the compacted part of the log since the last
// call.
func (c *copiers) hold(now, backoff time.Duration, fetched bool) bool {
	switch {
	case fetched && !c.seen:
		*c = copiers{true, now, now}
	case fetched:
		c.last = now
	case now-c.last > copyPauses*backoff:
		c.seen = false
	}
	return c.seen && now-c.since < purgeDelayMax
}

// Outdated is called each time a follower rejects fetched batches because it has missed tombstones
// or markers that the leader has since removed (partition.ErrOutdated).
func (t *Topics) Outdated(r *replica.Replica) { t.inbox.Post(message{kind: msgOutdated, replica: r}) }

func (o *owner) onOutdated(r *replica.Replica) {
	p := o.parts[r.TopicPartition()]
	if p == nil || p.replica != r || p.phase != phaseOpen || o.stopping != nil {
		return
	}
	// The replica should be emptied and copied again, but not while it is in the ISR, where it may
	// be elected at any moment. It has stopped replicating and will soon drop out of the ISR.
	if !o.review(p, logOutdated) {
		return
	}
	o.deps.Observer.Log.Warn("replica missed deletions that compaction has since removed; copying it again from the leader",
		"topic", p.tp.Topic, "partition", p.tp.Partition, "end_offset", r.View().End)
	o.compacted.recopied.Inc()
}

// settleOutdated deletes the old log that was kept while the replica was copied again from its
// leader. It does so once the replica is back in the ISR. If the replica is the only ISR member,
// the new copy may be incomplete, so the old log is kept.
func (o *owner) settleOutdated(p *part, cp *catalog.Partition) {
	if !p.keepsOutdated || !slices.Contains(cp.ISR, o.cfg.BrokerID) {
		return
	}
	if len(cp.ISR) > 1 {
		o.dropOutdated(p)
		return
	}
	p.keepsOutdated = false // the only ISR member, as after an unclean election
	path, err := p.replica.View().Log.Dir().KeepOutdated(p.tp)
	o.deps.Observer.Log.Warn("replica is the only ISR member and may be an incomplete copy; its previous log is kept",
		"topic", p.tp.Topic, "partition", p.tp.Partition, "kept", path, "error", err)
}

func (o *owner) dropOutdated(p *part) {
	if !p.keepsOutdated {
		return
	}
	p.keepsOutdated = false
	if err := p.replica.View().Log.Dir().DropOutdated(p.tp); err != nil && !errors.Is(err, seglog.ErrNotExist) {
		o.deps.Observer.Log.Warn("cannot delete an outdated log; will retry at the next start", "topic", p.tp.Topic, "partition", p.tp.Partition, "error", err)
	}
}
