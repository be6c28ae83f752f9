package controller

import (
	"time"

	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"
)

// Leadership returns to the preferred replicas automatically, as with Kafka's
// auto.leader.rebalance.enable (KafkaController.checkAndTriggerAutoLeaderRebalance). A periodic
// check moves leadership back to a broker if other brokers lead more than
// leader.imbalance.per.broker.percentage of its preferred partitions. (Kafka's KRaft controller no
// longer has that threshold.) The check skips partitions whose preferred replica is not in sync, or
// that are being reassigned.

// imbalanceInterval returns leader.imbalance.check.interval.seconds, capped at a few decades.
func imbalanceInterval(s *settings.Broker) time.Duration {
	return time.Second * time.Duration(min(max(s.Int("leader.imbalance.check.interval.seconds"), 1), 1<<30))
}

// imbalanced returns the partitions whose leadership should return to their preferred replicas.
func imbalanced(s *catalog.Snapshot, percentage int64) []TopicPartition {
	preferred, others := map[int32]int{}, map[int32]int{}
	each := func(f func(t *catalog.Topic, index int32, p *catalog.Partition)) {
		for t := range s.Topics() {
			for i, p := range t.Partitions {
				if !t.Deleting && p.HasState && !catalog.IsPrivate(t.Name) { // a move would disconnect its service's clients
					f(t, int32(i), p)
				}
			}
		}
	}
	each(func(_ *catalog.Topic, _ int32, p *catalog.Partition) {
		preferred[p.Replicas[0]]++
		if ledByOther(s, p) {
			others[p.Replicas[0]]++
		}
	})
	var list []TopicPartition
	each(func(t *catalog.Topic, index int32, p *catalog.Partition) {
		first := p.Replicas[0]
		if ledByOther(s, p) && int64(others[first])*100 > percentage*int64(preferred[first]) {
			list = append(list, TopicPartition{t.Name, index})
		}
	})
	return list
}

// ledByOther reports whether a broker other than the preferred replica leads the partition.
func ledByOther(s *catalog.Snapshot, p *catalog.Partition) bool {
	leader := s.LeaderOf(p)
	return leader != catalog.NoLeader && leader != p.Replicas[0]
}

// planBalance adds preferred leader elections to the metadata transaction w, up to its size limit,
// when the periodic check for leader imbalance is due. If the transaction fails, the next check
// plans the elections again.
func (o *owner) planBalance(w *work) {
	if !o.registered(w.now) {
		return
	}
	if o.now >= o.balanceAt {
		s := w.now.Settings
		o.balanceAt = o.now + imbalanceInterval(s)
		o.balancing = nil
		if s.Bool("auto.leader.rebalance.enable") && !w.now.Rebalance.Paused {
			o.balancing = imbalanced(w.now, s.Int("leader.imbalance.per.broker.percentage"))
		}
	}
	for len(o.balancing) > 0 && !w.full() {
		tp := o.balancing[0]
		o.balancing = o.balancing[1:]
		t := w.now.Topic(tp.Topic)
		if t == nil || t.Deleting {
			continue
		}
		p := t.Partition(tp.Partition)
		if p == nil || !p.HasState || p.Reassigning() || !ledByOther(w.now, p) {
			continue
		}
		next, changed := elect(w.now, &o.facts, t, tp.Partition, p, preferredElection)
		if changed && next.Leader == p.Replicas[0] {
			w.do(setState(t, tp.Partition, next))
			o.facts.acts.plan("partition(s) returned to the preferred leader")
		}
	}
}
