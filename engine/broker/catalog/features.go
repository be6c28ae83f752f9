package catalog

import (
	"errors"
	"fmt"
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
	return map[string][2]int16{Transactions: {0, 2}, ServedGroups: {0, 1}, ShareGroups: {0, 2}, Events: {0, 1}, MQTT: {0, 1}, Schemas: {0, 1}}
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

// CheckFeature returns nil if a feature may create its first state: every registered broker supports
// the feature, none may still roll its update back, and CheckOffline passes. Otherwise the error says
// what to do.
func (s *Snapshot) CheckFeature(feature string, notUpgraded []int32) error {
	if s.BrokerCount() == 0 {
		return errors.New("the cluster is starting: retry in a few seconds")
	}
	for b := range s.Brokers() {
		if b.Features[feature][1] < 1 {
			return fmt.Errorf("node %d runs an older release: upgrade it", b.ID)
		}
		if _, trial := b.Features[Trial]; trial {
			return fmt.Errorf("node %d may still roll its update back: retry in a few minutes", b.ID)
		}
	}
	return s.CheckOffline(notUpgraded)
}

// CheckOffline returns an error if a node that last recorded an older release is offline. For an
// online node, its registration is more recent than that record.
func (s *Snapshot) CheckOffline(notUpgraded []int32) error {
	for _, id := range notUpgraded {
		if s.Broker(id) == nil {
			return fmt.Errorf("node %d is offline and last ran an older release: upgrade and start it, or remove it with `cairn cluster remove %d`", id, id)
		}
	}
	return nil
}
