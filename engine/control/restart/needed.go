package restart

import (
	"fmt"
	"slices"

	"cairn/engine/kafka/catalog"
)

// Needed returns the name of a partition for which a broker's restart should wait, or "".
//
// Besides those of catalog.Snapshot.Needed, that is a partition whose only replica is on the broker,
// and which is about to get a second one. It was created while the other data node of a cluster with a
// witness was restarting.
func Needed(s *catalog.Snapshot, broker int32) string {
	if name := s.Needed(broker); name != "" || s.BrokerCount() < 2 || s.Rebalance.Paused {
		return name
	}
	for t := range s.Topics() {
		for i, p := range t.Partitions {
			if t.AutoReplication && !t.Deleting && slices.Equal(p.Replicas, []int32{broker}) {
				return fmt.Sprintf("%s-%d", t.Name, i)
			}
		}
	}
	return ""
}
