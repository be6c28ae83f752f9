package controller

import (
	"slices"

	"cairn/engine/kafka/catalog"
)

// A replica that leaves the ISR lacks nothing until the leader commits without it. So after a shutdown
// of one node after another, any of them can lead the partitions that were idle:
//
//  1. The replica moves to the ELR. If the ISR could commit without it, the state is marked as held.
//  2. A leader commits nothing in a held state. Once it has a record or a deletion to commit, it
//     proposes an ISR that adds no replica.
//  3. The controller then clears the ELR and the mark.

// hold is step 1, for a state whose leader and ISR are final. It leaves out the replicas that are
// known to lack records, and those that must give up their logs to return.
func hold(s *catalog.Snapshot, f *facts, t *catalog.Topic, p *catalog.Partition, next *catalog.PartitionState, short []int32) {
	next.Held = false
	if len(next.ISR) < t.Settings.EffectiveMinISR(p.Factor()) || s.Broker(next.Leader) == nil {
		return
	}
	candidates := t.Candidates(p)
	clean := slices.Contains(candidates, next.Leader)
	held := without(candidates, func(r int32) bool {
		if !clean || slices.Contains(next.ISR, r) || slices.Contains(short, r) {
			return true
		}
		if s.Broker(r) == nil {
			return f.removed(r)
		}
		return !s.ReplicaOnline(p, r) || s.Forgetful(t, p, r) || refilling(s, p, r)
	})
	if len(held)+len(next.ELR) > 0 {
		next.ELR = held
		next.Held = len(held) > 0
	}
}
