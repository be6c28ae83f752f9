package coordination

import (
	"crypto/rand"
	"fmt"

	"cairn/engine/broker/coordinator"
	"cairn/engine/broker/group"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"
)

// openGroups starts the group coordinator. The coordinator is notified of leadership changes in
// __consumer_offsets (see Led) and of topic deletions.
func (c *Coordinators) openGroups() {
	c.Groups = coordinator.New(
		coordinator.Config{Limits: c.cfg.Limits.Group, ExpireInterval: c.cfg.ExpireInterval},
		coordinator.Deps{
			Runtime: c.deps.Runtime, Observer: c.deps.Observer, Settings: c.GroupSettings, Budget: c.Budget, Leads: c.leadsOffsets,
			PartitionFor: func(id string) int32 { return c.internal(catalog.GroupOffsetsTopic).PartitionFor(id) }, GoodClock: c.deps.GoodClock, Unique: uuid, Serving: c.deps.Serving,
			ShareSettings: func(id string) *settings.ShareGroup {
				s := c.deps.Catalog.Current()
				overrides, _ := s.GroupOverrides(id)
				return s.Settings.ShareGroup(overrides)
			},
		})
	c.deps.Catalog.OnChange(func(before, after *catalog.Snapshot) {
		var gone []string
		catalog.Diff(before, after, func(was, is *catalog.Topic) {
			if was != nil && (is == nil || is.ID != was.ID) {
				gone = append(gone, was.Name)
			}
		})
		if len(gone) > 0 {
			c.Groups.TopicsDeleted(gone)
		}
	})
}

// leadsOffsets reports whether, according to the cluster metadata, this node leads the given
// partition of __consumer_offsets in the given leader epoch.
func (c *Coordinators) leadsOffsets(partition, epoch int32) bool {
	t := c.internal(catalog.GroupOffsetsTopic)
	if t == nil {
		return false
	}
	p := t.Partition(partition)
	return p != nil && p.Leader == c.cfg.ID && p.LeaderEpoch == epoch
}

// GroupSettings returns the current settings of the group coordinator.
func (c *Coordinators) GroupSettings() group.Settings {
	snapshot := c.deps.Catalog.Current()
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
		Retention:    c.retention(snapshot).Offsets,
	}
}

// uuid generates a random UUID (RFC 9562, version 4) in Java's string format.
func uuid() string {
	var u [16]byte
	_, _ = rand.Read(u[:]) // never fails
	u[6], u[8] = u[6]&0x0f|0x40, u[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", u[:4], u[4:6], u[6:8], u[8:10], u[10:])
}
