package topics

import (
	"errors"
	"slices"

	"cairn/engine/broker/catalog"
	"cairn/engine/broker/partition"
)

// applyLeadership leads or resigns as the catalog says now.
func (o *owner) applyLeadership(p *part) {
	if p.phase != phaseOpen || p.topic == nil {
		return
	}
	cp := p.topic.Partition(p.tp.Partition)
	if cp == nil {
		return
	}
	o.settleOutdated(p, cp)
	lead := o.registered() && o.applied.LeaderOf(cp) == o.cfg.BrokerID
	if p.epoch == cp.LeaderEpoch && p.leading == lead {
		if !lead {
			o.followLeader(p, cp)
		} else if m := o.membership(p, cp); !m.Equal(p.members) {
			p.members = m
			p.replica.Lead(p.epoch, m, func(int32, error) {}) // the first is answered, or on its way
		}
		return
	}
	was := p.leading
	p.epoch, p.leading, p.led, p.broken = cp.LeaderEpoch, lead, false, false
	if !lead {
		p.replica.Resign(cp.LeaderEpoch)
		if was {
			o.tell(p, false)
		}
		o.followLeader(p, cp)
		return
	}
	o.followNobody(p)
	epoch := cp.LeaderEpoch
	p.members = o.membership(p, cp)
	p.replica.Lead(epoch, p.members, func(logEpoch int32, err error) {
		o.box.Post(message{kind: msgLed, part: p, epoch: epoch, logEpoch: logEpoch, err: err})
	})
}

// followLeader has a partition follow whoever leads it, once this start of the box is registered:
// before, a leader takes no word of it.
func (o *owner) followLeader(p *part, cp *catalog.Partition) {
	leader := o.applied.LeaderOf(cp)
	if leader == catalog.NoLeader || leader == o.cfg.BrokerID || !o.registered() {
		o.followNobody(p)
		return
	}
	f := following{told: true, leader: leader, epoch: cp.LeaderEpoch, inSync: slices.Contains(cp.ISR, o.cfg.BrokerID)}
	if o.deps.Follow != nil && f != p.follows {
		if p.follows = f; !f.inSync {
			o.repairs.checkEpoch(p, cp.LeaderEpoch)
		}
		o.deps.Follow(p.replica, leader, f.inSync)
	}
}

// followNobody ends that.
func (o *owner) followNobody(p *part) {
	if p.follows.told {
		p.follows = following{}
		o.deps.Follow(p.replica, catalog.NoLeader, false)
	}
}

// membership is what the catalog says of the other replicas of a partition that this box leads.
func (o *owner) membership(p *part, cp *catalog.Partition) partition.Membership {
	m := partition.Membership{Epoch: cp.PartitionEpoch, InSync: cp.ISR, InSyncMin: p.topic.Settings.EffectiveMinISR(cp.Factor())}
	for _, id := range cp.Replicas {
		if id == o.cfg.BrokerID {
			continue
		}
		member := partition.Member{Broker: id}
		if b := o.applied.Broker(id); b != nil {
			member.Epoch = b.Epoch
		}
		m.Replicas = append(m.Replicas, member)
		// Where the leader is full too, its own error says more.
		if slices.Contains(cp.ISR, id) && o.applied.ReplicaFull(cp, id) && !o.applied.ReplicaFull(cp, o.cfg.BrokerID) {
			m.Full++
		}
	}
	return m
}

// registered reports whether the catalog shows this start of the box.
func (o *owner) registered() bool {
	b := o.applied.Broker(o.cfg.BrokerID)
	return b != nil && b.Incarnation == o.cfg.Incarnation
}

func (o *owner) onLed(m *message) {
	p := m.part
	if !p.leading || m.epoch != p.epoch {
		return // the answer to an older message; that to the newest is on its way
	}
	switch {
	case m.err == nil:
		p.led = true
		o.tell(p, true)
		return
	case errors.Is(m.err, partition.ErrStaleEpoch): // the controller was told the logs' epochs before it elected
		o.deps.Observer.Log.Error("leader epoch is not above the log's: the partition waits for another election",
			"topic", p.tp.Topic, "partition", p.tp.Partition, "epoch", m.epoch, "log_epoch", m.logEpoch)
	case errors.Is(m.err, partition.ErrFenced):
	default:
		p.broken = true
		o.deps.Observer.Log.Error("partition cannot be led", "topic", p.tp.Topic, "partition", p.tp.Partition, "error", m.err)
	}
	p.leading = false
}

func (o *owner) tell(p *part, leader bool) {
	if o.deps.Led != nil {
		o.deps.Led(p.replica, leader, p.epoch)
	}
}
