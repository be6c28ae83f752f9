package topics

import (
	"errors"
	"slices"
	"time"

	"cairn/engine/broker/catalog"
	"cairn/engine/broker/replica"
	"cairn/engine/broker/seglog"
)

// A replica is outdated when its leader has purged tombstones or markers that it never received
// (partition.ErrOutdated). It is then copied again:
//
//  1. Once it is not in the ISR, it is closed, its log is set aside, and an empty log is opened.
//  2. The empty log is copied from the leader, like that of a new replica.
//  3. When the replica is back in the ISR, the outdated log is deleted.
//
// The cluster does not count on the replica in between, so a crash at any step is harmless.

// recopy is what a part knows about outdated replicas, its own and those that copy it.
type recopy struct {
	outdated      bool // the log is to be set aside when it is opened next
	keepsOutdated bool // an outdated log lies beside the open one
	copiers       copiers
}

const (
	// copyPauses is for how many log.cleaner.backoff.ms after its last fetch a follower still counts
	// as copying: a minute by default.
	copyPauses = 4
	// purgeDelayMax is how long copying followers can hold back purges. One that never finishes, as on
	// a full disk, must not make the leader's log grow for ever.
	purgeDelayMax = 7 * 24 * time.Hour
)

// copiers holds back purges on a leader while followers copy its compacted log: each purge would
// make them begin again. Safety does not depend on it.
type copiers struct {
	seen        bool
	since, last time.Duration
}

// hold takes whether a follower has fetched since the last call, and reports whether purges wait.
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

// Outdated says that a follower's log cannot be continued. The shards call it at each attempt.
func (t *Topics) Outdated(r *replica.Replica) { t.box.Post(message{kind: msgOutdated, replica: r}) }

func (o *owner) onOutdated(r *replica.Replica) {
	p := o.parts[r.TopicPartition()]
	if p == nil || p.replica != r || p.phase != phaseOpen || o.stopping != nil {
		return
	}
	// A replica in the ISR may be elected at any moment. It copies nothing, so it will leave.
	if !p.follows.told || p.follows.inSync {
		return
	}
	o.deps.Observer.Log.Warn("replica missed deletions that compaction has since removed, and is copied again from its leader",
		"topic", p.tp.Topic, "partition", p.tp.Partition, "leader", p.follows.leader, "end_offset", r.View().End)
	o.compacted.recopied.Inc()
	p.outdated = true
	o.closePart(p)
}

// takeOutdated reports whether the log is to be set aside now. An election since it was closed
// cancels that.
func (o *owner) takeOutdated(p *part) bool {
	outdated, cp := p.outdated, p.topic.Partition(p.tp.Partition)
	p.outdated = false
	return outdated && cp != nil && !slices.Contains(cp.ISR, o.cfg.BrokerID)
}

// replaceOutdated sets the log aside and creates an empty one.
func (w *opening) replaceOutdated() (*seglog.Log, error) {
	if err := w.dir.SetAsideOutdated(w.tp); err != nil && !errors.Is(err, seglog.ErrNotExist) {
		return nil, err
	}
	return w.dir.Create(w.tp, w.topicID, w.config.Log)
}

// settleOutdated decides what becomes of the outdated log of an open partition, if there is one.
func (o *owner) settleOutdated(p *part, cp *catalog.Partition) {
	if !p.keepsOutdated || !slices.Contains(cp.ISR, o.cfg.BrokerID) {
		return
	}
	if len(cp.ISR) > 1 {
		o.dropOutdated(p)
		return
	}
	p.keepsOutdated = false // it is alone, as after an unclean election
	path, err := p.replica.View().Log.Dir().KeepOutdated(p.tp)
	o.deps.Observer.Log.Warn("replica is the only one in sync and may be an unfinished copy; its earlier log is kept",
		"topic", p.tp.Topic, "partition", p.tp.Partition, "kept", path, "error", err)
}

func (o *owner) dropOutdated(p *part) {
	if !p.keepsOutdated {
		return
	}
	p.keepsOutdated = false
	if err := p.replica.View().Log.Dir().DropOutdated(p.tp); err != nil && !errors.Is(err, seglog.ErrNotExist) {
		o.deps.Observer.Log.Warn("outdated log not deleted; the next start tries again", "topic", p.tp.Topic, "partition", p.tp.Partition, "error", err)
	}
}
