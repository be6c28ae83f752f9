package controller

import (
	"slices"

	"cairn/engine/kafka/catalog"
)

// fullest narrows the candidates for a partition's leadership to those that keep the most old
// records. A replica that has deleted records for local space therefore leads only while no fuller
// candidate is available. At least one candidate remains, because catalog.Snapshot.Fuller has no
// cycles.
func fullest(s *catalog.Snapshot, p *catalog.Partition, candidate func(int32) bool) func(int32) bool {
	return func(r int32) bool {
		return candidate(r) && !slices.ContainsFunc(p.Replicas, func(other int32) bool { return s.Fuller(p, other, r) && candidate(other) })
	}
}

// dropsFullest reports whether completing a reassignment would delete records that only an in-sync
// replica on its way out has, or is going to keep.
func dropsFullest(s *catalog.Snapshot, p *catalog.Partition) bool {
	return slices.ContainsFunc(p.Removing, func(r int32) bool {
		asFull := func(other int32) bool { return !s.Fuller(p, r, other) }
		return slices.Contains(p.ISR, r) && s.ReplicaOnline(p, r) && !slices.ContainsFunc(p.Target(), asFull)
	})
}

// withoutRefilling returns the ISR without the trimmed replicas that have asked to be copied again,
// as far as the partition can spare them.
func withoutRefilling(s *catalog.Snapshot, t *catalog.Topic, p *catalog.Partition, isr []int32) []int32 {
	for _, r := range p.Replicas {
		if refilling(s, p, r) && s.CanSpare(t, p, isr, r) {
			isr = without(isr, func(other int32) bool { return other == r })
		}
	}
	return isr
}

// withoutRefillingJoiners returns a leader's proposal without the refilling replicas that it would add
// to the ISR, if another change remains. The leader repeats such a proposal during the whole refill,
// so refusing it would keep the other followers out of the ISR too.
func withoutRefillingJoiners(s *catalog.Snapshot, p *catalog.Partition, proposed []InSyncReplica) []InSyncReplica {
	joins := func(r InSyncReplica) bool { return !slices.Contains(p.ISR, r.Broker) }
	rest := slices.DeleteFunc(slices.Clone(proposed), func(r InSyncReplica) bool { return joins(r) && refilling(s, p, r.Broker) })
	if len(rest) == len(p.ISR) && !slices.ContainsFunc(rest, joins) {
		return proposed
	}
	return rest
}

// refilling reports whether a replica may discard its log at any moment. It must not join the ISR,
// although its leader may still consider it caught up.
func refilling(s *catalog.Snapshot, p *catalog.Partition, broker int32) bool {
	trimmed, _ := s.Trimmed(p, broker)
	return trimmed.Refill
}
