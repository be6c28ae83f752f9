package broker

import (
	"crypto/rand"
	"fmt"
	"time"

	"cairn/engine/broker/catalog"
	"cairn/engine/broker/coordinator"
	"cairn/engine/broker/group"
	"cairn/engine/broker/replica"
)

// openGroups starts the group coordinator. The coordinator is notified of leadership changes in
// __consumer_offsets (see Broker.led) and of topic deletions.
func (b *Broker) openGroups() error {
	b.clientState = newClientState(b)
	b.groups = coordinator.New(
		coordinator.Config{Limits: b.cfg.Limits.Group},
		coordinator.Deps{
			Runtime: b.deps.Runtime, Observer: b.deps.Observer, Settings: b.groupSettings, Budget: b.clientState.Budget, Leads: b.leadsOffsets,
			PartitionFor: func(id string) int32 { return b.internal(catalog.GroupOffsetsTopic).PartitionFor(id) }, GoodClock: b.deps.GoodClock, Unique: uuid,
		})
	b.onClose("coordinator", func() error { b.groups.Close(); return nil })
	b.catalog.OnChange(func(before, after *catalog.Snapshot) {
		var gone []string
		catalog.Diff(before, after, func(was, is *catalog.Topic) {
			if was != nil && (is == nil || is.ID != was.ID) {
				gone = append(gone, was.Name)
			}
		})
		if len(gone) > 0 {
			b.groups.TopicsDeleted(gone)
		}
	})
	return nil
}

// led implements topics.Deps.Led. It passes leadership changes of the internal topics on to their
// coordinators.
func (b *Broker) led(r *replica.Replica, leader bool, epoch int32) {
	tp := r.TopicPartition()
	var of interface {
		Lead(partition int32, log coordinator.Log, epoch int32)
		Resign(partition int32)
	}
	switch tp.Topic {
	case catalog.GroupOffsetsTopic:
		of = b.groups
	case catalog.TransactionStateTopic:
		of = b.transactions
	default:
		return
	}
	if leader {
		of.Lead(tp.Partition, coordinator.ReplicaLog(r), epoch)
	} else {
		of.Resign(tp.Partition)
	}
}

// leadsOffsets reports whether, according to the cluster metadata, this node leads the given
// partition of __consumer_offsets in the given leader epoch.
func (b *Broker) leadsOffsets(partition, epoch int32) bool {
	t := b.internal(catalog.GroupOffsetsTopic)
	if t == nil {
		return false
	}
	p := t.Partition(partition)
	return p != nil && p.Leader == b.cfg.ID && p.LeaderEpoch == epoch
}

// internal returns the named internal topic, or nil if it does not exist or is being deleted.
func (b *Broker) internal(name string) *catalog.Topic {
	if t := b.catalog.Current().Topic(name); t != nil && !t.Deleting {
		return t
	}
	return nil
}

func (b *Broker) groupSettings() group.Settings {
	snapshot := b.catalog.Current()
	s := snapshot.Settings
	return group.Settings{
		SessionMin:   s.Milliseconds("group.min.session.timeout.ms"),
		SessionMax:   s.Milliseconds("group.max.session.timeout.ms"),
		InitialDelay: s.Milliseconds("group.initial.rebalance.delay.ms"),
		MembersMax:   int(s.Int("group.max.size")),
		ConsumersMax: int(s.Int("group.consumer.max.size")),
		Migrates:     migration(s.Text("group.consumer.migration.policy")),
		Topics:       groupTopics{snapshot},
		Consumers:    func(id string) group.ConsumerSettings { return consumerSettings(snapshot, id) },
		MetadataMax:  int(s.Int("offset.metadata.max.bytes")),
		Retention:    time.Duration(s.Int("offsets.retention.minutes")) * time.Minute,
	}
}

// uuid generates a random UUID (RFC 9562, version 4) in Java's string format.
func uuid() string {
	var u [16]byte
	_, _ = rand.Read(u[:]) // never fails
	u[6], u[8] = u[6]&0x0f|0x40, u[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", u[:4], u[4:6], u[6:8], u[8:10], u[10:])
}
