package health

import (
	"sort"

	"cairn/engine/broker"
	"cairn/engine/broker/replica"
	"cairn/engine/control/doctor"
)

// keyIndexes lists the key indexes that are failing or far behind, by partition.
func keyIndexes(b *broker.Broker) (list []doctor.KeyIndex) {
	topics, _ := broker.TopicsOf(b)
	topics.All(func(r *replica.Replica) {
		if index := r.View().Keys; index != nil {
			if s := index.Status(); s.Err != nil || s.Behind > 0 {
				list = append(list, doctor.KeyIndex{Partition: r.TopicPartition().String(), Behind: s.Behind, Err: s.Err})
			}
		}
	})
	sort.Slice(list, func(i, j int) bool { return list[i].Partition < list[j].Partition })
	return list
}
