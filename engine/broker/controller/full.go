package controller

import (
	"slices"

	"cairn/engine/broker/catalog"
)

// staying is an ISR without the replicas that are about to stop or whose log directory is full,
// unless that leaves none.
//
// As many full replicas stay as min.insync.replicas needs. They still take transaction markers and
// the coordinators' records, so open transactions can end. The leader does not count them for
// producers' records.
func staying(s *catalog.Snapshot, f *facts, t *catalog.Topic, p *catalog.Partition, isr []int32) []int32 {
	stay := without(isr, func(r int32) bool { return f.leaving.has(s, r) || s.ReplicaFull(p, r) })
	if len(stay) == 0 {
		return isr
	}
	lacking := t.Settings.EffectiveMinISR(p.Factor()) - len(stay)
	var full []int32
	for _, r := range isr {
		if len(full) < lacking && !slices.Contains(stay, r) && !f.leaving.has(s, r) {
			full = append(full, r)
		}
	}
	return without(isr, func(r int32) bool { return !slices.Contains(stay, r) && !slices.Contains(full, r) })
}

// tooFullToJoin reports whether a replica stays out of the ISR because its log directory is full.
func tooFullToJoin(s *catalog.Snapshot, t *catalog.Topic, p *catalog.Partition, broker int32) bool {
	return s.ReplicaFull(p, broker) && len(p.ISR) >= t.Settings.EffectiveMinISR(p.Factor())
}
