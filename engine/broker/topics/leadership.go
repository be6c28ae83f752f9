package topics

import (
	"errors"
	"slices"

	"cairn/engine/broker/partition"
	"cairn/engine/broker/replica"
	"cairn/engine/kafka/catalog"
)

// applyLeadership makes the replica a leader or a follower, according to the current cluster
// metadata.
func (o *owner) applyLeadership(p *part) {
	if p.phase != phaseOpen || p.topic == nil {
		return
	}
	cp := p.topic.Partition(p.tp.Partition)
	if cp == nil {
		return
	}
	o.settleOutdated(p, cp)
	p.replica.Distrust(distrustOf(cp.Unproven))
	lead := o.registered() && o.applied.LeaderOf(cp) == o.cfg.BrokerID
	if p.epoch == cp.LeaderEpoch && p.leading == lead {
		if !lead {
			o.followLeader(p, cp)
		} else if m := o.membership(p, cp); !m.Equal(p.members) {
			p.members = m
			// Only the replica list or the ISR changed. The result is ignored, because the first
			// Lead call for this leader epoch already reports whether the replica became leader.
			p.replica.Lead(p.epoch, m, func(int32, error) {})
		}
		return
	}
	was := p.leading
	o.reports.tails.forget(p.tp)
	p.epoch, p.leading, p.led, p.broken = cp.LeaderEpoch, lead, false, false
	if !lead {
		p.replica.Resign(cp.LeaderEpoch)
		if was {
			o.notifyLed(p, false)
		}
		o.followLeader(p, cp)
		return
	}
	o.unfollow(p)
	epoch := cp.LeaderEpoch
	p.members = o.membership(p, cp)
	p.replica.Lead(epoch, p.members, func(logEpoch int32, err error) {
		o.inbox.Post(message{kind: msgLed, part: p, epoch: epoch, logEpoch: logEpoch, err: err})
	})
}

// followLeader makes the replica follow the partition's leader. It does so only once the current
// run of this broker has registered with the cluster, because leaders ignore unregistered
// followers.
func (o *owner) followLeader(p *part, cp *catalog.Partition) {
	leader := o.applied.LeaderOf(cp)
	if leader == catalog.NoLeader || leader == o.cfg.BrokerID || !o.registered() {
		o.unfollow(p)
		return
	}
	f := following{active: true, leader: leader, epoch: cp.LeaderEpoch, inSync: slices.Contains(cp.ISR, o.cfg.BrokerID)}
	if o.deps.Follow != nil && f != p.follows {
		if p.follows = f; !f.inSync {
			o.repairs.checkEpoch(p, cp.LeaderEpoch)
		}
		o.deps.Follow(p.replica, leader, f.inSync)
	}
}

// unfollow stops replicating the partition from its leader.
func (o *owner) unfollow(p *part) {
	if p.follows.active {
		p.follows = following{}
		o.deps.Follow(p.replica, catalog.NoLeader, false)
	}
}

// membership returns the ISR and the other replicas of a partition that this node leads, according
// to the cluster metadata.
func (o *owner) membership(p *part, cp *catalog.Partition) partition.Membership {
	m := partition.Membership{Epoch: cp.PartitionEpoch, InSync: cp.ISR, InSyncMin: p.topic.Settings.EffectiveMinISR(cp.Factor()), Held: cp.Held}
	for _, id := range cp.Replicas {
		if id == o.cfg.BrokerID {
			continue
		}
		member := partition.Member{Broker: id}
		if b := o.applied.Broker(id); b != nil {
			member.Epoch = b.Epoch
		}
		m.Replicas = append(m.Replicas, member)
		if o.applied.Barred(p.topic, cp, cp.ISR, id) {
			m.Barred = append(m.Barred, id)
		}
		// Count the in-sync followers whose disks are full; produce requests fail if too few others
		// remain. If the leader's disk is full too, do not count them, so that producers get the
		// more informative disk-full error instead of "not enough replicas".
		if slices.Contains(cp.ISR, id) && o.applied.ReplicaFull(cp, id) && !o.applied.ReplicaFull(cp, o.cfg.BrokerID) {
			m.Full++
		}
	}
	return m
}

// registered reports whether the cluster metadata lists the current run of this broker as online.
func (o *owner) registered() bool {
	b := o.applied.Broker(o.cfg.BrokerID)
	return b != nil && b.Incarnation == o.cfg.Incarnation
}

func (o *owner) onLed(m *message) {
	p := m.part
	if !p.leading || m.epoch != p.epoch {
		return // ignore the result of an outdated Lead call; only the newest call counts
	}
	switch {
	case m.err == nil:
		p.led = true
		o.notifyLed(p, true)
		return
	// This should not happen: the controller learns each log's latest epoch before it elects a
	// leader.
	case errors.Is(m.err, partition.ErrStaleEpoch):
		o.deps.Observer.Log.Error("leader epoch is not above the latest epoch in the log; the partition waits for another election",
			"topic", p.tp.Topic, "partition", p.tp.Partition, "epoch", m.epoch, "log_epoch", m.logEpoch)
	case errors.Is(m.err, partition.ErrFenced):
	default:
		p.broken = true
		o.deps.Observer.Log.Error("cannot become leader of the partition", "topic", p.tp.Topic, "partition", p.tp.Partition, "error", m.err)
	}
	p.leading = false
}

func (o *owner) notifyLed(p *part, leader bool) {
	if o.deps.Led != nil {
		o.deps.Led(p.replica, leader, p.epoch)
	}
}

// distrustOf returns the argument of Replica.Distrust.
func distrustOf(marks catalog.Unproven) func(int32) replica.Distrust {
	if marks.Epoch == 0 {
		return nil
	}
	return func(lastEpoch int32) replica.Distrust {
		u := marks.For(lastEpoch)
		return replica.Distrust{Epoch: u.Epoch, Offset: u.Offset, LastEpoch: u.LastEpoch, Unlikely: u.Compared}
	}
}
