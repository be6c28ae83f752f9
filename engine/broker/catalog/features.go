package catalog

// Transactions is Kafka's name for the transactions feature. cairn uses level 0 (disabled) and
// level 2, at which every transaction bumps the producer epoch (KIP-890).
const Transactions = "transaction.version"

// ServedGroups is Kafka's name for the feature that enables the consumer group protocol (KIP-848)
// at level 1.
const ServedGroups = "group.version"

// Events is cairn's own feature for the topic settings cairn.append, cairn.key.index and
// cairn.audit, at level 1. Kafka clients are not told about it.
const Events = "cairn.events"

// Trial is listed among a broker's features while its node may still roll back to the previous
// release by itself.
const Trial = "cairn.trial"

// Features returns the minimum and maximum level of each feature that this release supports.
func Features() map[string][2]int16 {
	return map[string][2]int16{Transactions: {0, 2}, ServedGroups: {0, 1}, Events: {0, 1}}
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
