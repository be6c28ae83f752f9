package controller

import (
	"slices"

	"cairn/engine/kafka/catalog"
)

// staying returns the given ISR without the replicas whose broker is shutting down or whose log
// directory is full, or that are suspended or about to be refilled. It returns the ISR unchanged if
// no replica would remain.
//
// Replicas with a full directory are kept as far as they are needed to reach min.insync.replicas.
// Such replicas still accept transaction markers and the coordinators' records, so open
// transactions can complete. For records from producers, the leader does not count them towards
// min.insync.replicas.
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
	isr = without(isr, func(r int32) bool { return !slices.Contains(stay, r) && !slices.Contains(full, r) })
	isr = withoutRefilling(s, t, p, isr)
	return without(isr, func(r int32) bool { return s.Barred(t, p, isr, r) })
}

// tooFullToJoin reports whether a replica must stay out of the ISR because its log directory is
// full. Such a replica may join only while the ISR is below min.insync.replicas. A replica that is
// being refilled after it was full may not join at all.
func tooFullToJoin(s *catalog.Snapshot, t *catalog.Topic, p *catalog.Partition, broker int32) bool {
	return refilling(s, p, broker) || (s.ReplicaFull(p, broker) && len(p.ISR) >= t.Settings.EffectiveMinISR(p.Factor()))
}
