package kafkaadmin

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ReplicaChange is the old and the new replicas of a partition, as broker IDs.
type ReplicaChange struct {
	Partition int32
	From, To  []int32
}

// PlanReplicas returns the changes that give the partitions of one topic a new replication factor.
// The cluster's metadata must list all topics, because a broker's load is its number of replicas.
// The plan moves no replica, and keeps the order of those that stay.
//
// It adds the brokers from the partition's least used rack, and among those the least loaded. It
// removes out-of-sync replicas first, then replicas that share a rack, then those on the most
// loaded brokers. It never removes the leader, and removes an in-sync preferred leader last.
//
// The error wraps [kerr.InvalidReplicationFactor] or [kerr.LeaderNotAvailable].
func PlanReplicas(cluster *kmsg.MetadataResponse, partitions []kmsg.MetadataResponseTopicPartition, factor int) (changes []ReplicaChange, _ error) {
	if factor < 1 {
		return nil, Errorf(kerr.InvalidReplicationFactor, "the replication factor is %d, want 1 or more", factor)
	}
	p := newPlanner(cluster)
	byNumber := func(a, b kmsg.MetadataResponseTopicPartition) int { return cmp.Compare(a.Partition, b.Partition) }
	for _, partition := range slices.SortedFunc(slices.Values(partitions), byNumber) {
		target := slices.Clone(partition.Replicas)
		if partition.Leader < 0 && len(target) > factor { // it is not known which replica has the records
			return nil, Errorf(kerr.LeaderNotAvailable, "cannot remove replicas of partition %d, because the partition has no leader; run `cairn doctor`", partition.Partition)
		}
		for len(target) > factor {
			target = p.shrink(target, partition)
		}
		for len(target) < factor {
			var ok bool
			if target, ok = p.grow(target); !ok {
				return nil, Errorf(kerr.InvalidReplicationFactor, "replication factor %d needs more brokers: the number of online brokers is %d", factor, len(p.brokers))
			}
		}
		if len(target) != len(partition.Replicas) {
			changes = append(changes, ReplicaChange{partition.Partition, partition.Replicas, target})
		}
	}
	return changes, nil
}

type planner struct {
	brokers []kmsg.MetadataResponseBroker
	rack    map[int32]string
	load    map[int32]int // includes the changes planned so far
}

func newPlanner(cluster *kmsg.MetadataResponse) planner {
	p := planner{brokers: cluster.Brokers, rack: map[int32]string{}, load: map[int32]int{}}
	for _, b := range cluster.Brokers {
		if b.Rack != nil {
			p.rack[b.NodeID] = *b.Rack
		}
	}
	for _, topic := range cluster.Topics {
		for _, partition := range topic.Partitions {
			for _, id := range partition.Replicas {
				p.load[id]++
			}
		}
	}
	return p
}

// inRack returns how many of the replicas are in a broker's rack, or 0 if the broker has no rack.
func (p planner) inRack(replicas []int32, broker int32) (n int) {
	for _, id := range replicas {
		if p.rack[id] == p.rack[broker] && p.rack[id] != "" {
			n++
		}
	}
	return n
}

func (p planner) grow(replicas []int32) ([]int32, bool) {
	var free []int32
	for _, b := range p.brokers {
		if !slices.Contains(replicas, b.NodeID) {
			free = append(free, b.NodeID)
		}
	}
	if len(free) == 0 {
		return replicas, false
	}
	best := slices.MinFunc(free, func(a, b int32) int {
		return cmp.Or(cmp.Compare(p.inRack(replicas, a), p.inRack(replicas, b)), cmp.Compare(p.load[a], p.load[b]), cmp.Compare(a, b))
	})
	p.load[best]++
	return append(replicas, best), true
}

func (p planner) shrink(replicas []int32, now kmsg.MetadataResponseTopicPartition) []int32 {
	worth := func(id int32) int {
		switch {
		case id == now.Leader:
			return 3
		case !slices.Contains(now.ISR, id):
			return 0
		case id == now.Replicas[0]:
			return 2
		}
		return 1
	}
	worst := slices.MinFunc(replicas, func(a, b int32) int {
		return cmp.Or(cmp.Compare(worth(a), worth(b)), cmp.Compare(p.inRack(replicas, b), p.inRack(replicas, a)), cmp.Compare(p.load[b], p.load[a]), cmp.Compare(b, a))
	})
	p.load[worst]--
	return slices.DeleteFunc(replicas, func(id int32) bool { return id == worst })
}
