package catalog

import (
	"slices"

	"cairn/engine/base/feature"
)

// Transactions is Kafka's name for the transactions feature. cairn uses level 0 (disabled) and
// level 2, at which every transaction bumps the producer epoch (KIP-890).
const Transactions = "transaction.version"

// ServedGroups is Kafka's name for the feature that enables the consumer group protocol (KIP-848)
// at level 1.
const ServedGroups = "group.version"

// ShareGroups is Kafka's name for the feature that enables share groups (KIP-932) at level 1, and
// their dead-letter topics (KIP-1191) at level 2.
const ShareGroups = "share.version"

// MQTT and Schemas are cairn's own features for the MQTT server and the schema registry, at level 1.
const (
	MQTT    = "cairn.mqtt"
	Schemas = "cairn.schemas"
)

// Events is cairn's own feature for the topic settings cairn.append, cairn.key.index and
// cairn.audit, at level 1. Kafka clients are not told about it.
const Events = "cairn.events"

// Trial is listed among a broker's features while its node may still roll back to the previous
// release by itself.
const Trial = "cairn.trial"

// Features returns the minimum and maximum level of each feature that this release supports.
func Features() map[string][2]int16 {
	levels := map[string][2]int16{Transactions: {0, 2}, ServedGroups: {0, 1}, ShareGroups: {0, 2}}
	for name := range feature.Advertised() {
		levels[name] = [2]int16{0, max(levels[name][1], 1)}
	}
	return levels
}

// Level returns the highest level of a feature that every registered broker supports. A new level
// therefore takes effect when the last broker has been upgraded, and is withdrawn if a broker with
// an older release registers.
func (s *Snapshot) Level(feature string) int16 {
	level, known := int16(0), false
	for b := range s.Brokers() {
		if most := b.Features[feature][1]; !known || most < level {
			level, known = most, true
		}
	}
	return level
}

// Support returns what a broker's registration says about its release.
func (b *Broker) Support() feature.Node {
	_, trial := b.Features[Trial]
	return feature.Node{ID: b.ID, Online: true, Running: feature.OfBroker(b.Features), Trial: trial}
}

// Support returns the input of a feature check as far as this snapshot has it: the registered
// brokers, followed by the given nodes, which last ran a release without any feature. A running node
// has a complete input in broker.Deps.Features, with offline nodes and nodes without Kafka.
func (s *Snapshot) Support(notUpgraded []int32) (nodes feature.Nodes) {
	for b := range s.Brokers() {
		nodes = append(nodes, b.Support())
	}
	for _, id := range notUpgraded {
		if s.Broker(id) == nil {
			nodes = append(nodes, feature.Node{ID: id, Record: feature.Record{Exists: true}})
		}
	}
	return nodes
}

// CheckFeature returns nil if a feature may create its first state: every registered broker supports
// the feature, none may still roll its update back, and CheckOffline passes. Otherwise the error says
// what to do. cairn itself uses feature.Nodes.Require.
func (s *Snapshot) CheckFeature(name string, notUpgraded []int32) error {
	if s.BrokerCount() == 0 {
		return feature.ErrStarting
	}
	for b := range s.Brokers() {
		if b.Features[name][1] < 1 {
			return &feature.Error{Node: b.ID, Reason: feature.Older}
		}
		if b.Support().Trial {
			return &feature.Error{Node: b.ID, Reason: feature.OnTrial}
		}
	}
	return s.CheckOffline(notUpgraded)
}

// CheckOffline returns an error if a node that last recorded an older release is offline. For an
// online node, its registration is more recent than that record.
func (s *Snapshot) CheckOffline(notUpgraded []int32) error {
	if i := slices.IndexFunc(notUpgraded, func(id int32) bool { return s.Broker(id) == nil }); i >= 0 {
		return &feature.Error{Node: notUpgraded[i], Reason: feature.OfflineOlder}
	}
	return nil
}
