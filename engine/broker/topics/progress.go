package topics

import (
	"slices"

	"cairn/engine/kafka/catalog"
)

// Progress stands for the metadata and the offsets of all partitions of a cluster. Two values are
// equal if no record, committed offset or topic was added or deleted between them.
type Progress struct {
	metadata *catalog.Snapshot
	offsets  int64 // a sum of offsets that never decrease
}

// Progress returns the cluster's progress as this broker's replicas show it. It returns false unless
// the broker has an in-sync replica of every partition. The snapshot must be up to date.
func (t *Topics) Progress(s *catalog.Snapshot) (Progress, bool) {
	progress, self := Progress{metadata: s}, s.Base().BrokerID
	for topic := range s.Topics() {
		for _, p := range topic.Partitions {
			if !slices.Contains(p.ISR, self) {
				return Progress{}, false
			}
			r, err := t.Lookup(topic.Name, p.Index)
			if err != nil {
				return Progress{}, false
			}
			v := r.View()
			progress.offsets += v.Start + v.LastStable + v.HighWatermark
		}
	}
	return progress, true
}
