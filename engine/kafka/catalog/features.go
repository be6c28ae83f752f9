package catalog

import (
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

// Trial is listed among a broker's features while its node may still roll back to the previous
// release by itself.
const Trial = "cairn.trial"

// Features returns the minimum and maximum level of each feature that this release supports.
func Features() map[string][2]int16 {
	levels := map[string][2]int16{Transactions: {0, 2}, ServedGroups: {0, 1}, ShareGroups: {0, 2}}
	for _, name := range feature.Advertised() {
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
