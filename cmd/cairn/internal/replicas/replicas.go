// Package replicas chooses the replicas to add or remove when a topic's replication factor changes.
// It is pure.
package replicas

import (
	"cmp"
	"fmt"
	"slices"
)

// Broker is an online broker.
type Broker struct {
	ID   int32
	Rack string // empty if the broker has no rack
	Load int    // replicas of all topics on the broker
}

// Partition is the current state of a partition.
type Partition struct {
	Leader   int32
	Replicas []int32 // the first one is the preferred leader
	ISR      []int32
}

// Resize returns the replicas of each partition for a new replication factor. It moves no replica,
// and keeps the order of those that stay.
//
// It adds the brokers from the partition's least used rack, and among those the least loaded. It
// removes out-of-sync replicas first, then replicas that share a rack, then those on the most loaded
// brokers. It never removes the leader, and removes an in-sync preferred leader last.
func Resize(partitions []Partition, brokers []Broker, factor int) ([][]int32, error) {
	if factor < 1 {
		return nil, fmt.Errorf("the replication factor is %d, want 1 or more", factor)
	}
	p := planner{brokers: brokers, rack: map[int32]string{}, load: map[int32]int{}}
	for _, b := range brokers {
		p.rack[b.ID], p.load[b.ID] = b.Rack, b.Load
	}
	targets := make([][]int32, len(partitions))
	for i, partition := range partitions {
		target := slices.Clone(partition.Replicas)
		for len(target) > factor {
			target = p.shrink(target, partition)
		}
		for len(target) < factor {
			var ok bool
			if target, ok = p.grow(target); !ok {
				return nil, fmt.Errorf("replication factor %d needs more brokers: the number of online brokers is %d", factor, len(brokers))
			}
		}
		targets[i] = target
	}
	return targets, nil
}

type planner struct {
	brokers []Broker
	rack    map[int32]string
	load    map[int32]int // includes the changes planned so far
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
		if !slices.Contains(replicas, b.ID) {
			free = append(free, b.ID)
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

func (p planner) shrink(replicas []int32, now Partition) []int32 {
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
