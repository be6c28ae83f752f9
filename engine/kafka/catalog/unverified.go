package catalog

import (
	"slices"
)

// Candidates returns the last in-sync replicas of a partition: the ISR and, while the leader cannot
// commit without it, the ELR. Each of them has acknowledged every committed record.
func (t *Topic) Candidates(p *Partition) []int32 {
	if len(p.ELR) == 0 || (!p.Held && len(p.ISR) >= t.Settings.EffectiveMinISR(p.Factor())) {
		return p.ISR
	}
	return slices.Concat(p.ISR, p.ELR)
}

// Unverified returns the candidates that have restarted, and whose logs have not been shown to be
// complete since. A disk can return from a restart with an older state, even after a clean
// shutdown.
func (s *Snapshot) Unverified(t *Topic, p *Partition) (restarted []int32) {
	if len(p.Replicas) < 2 {
		return nil
	}
	for _, r := range t.Candidates(p) {
		b := s.Broker(r)
		recent := b != nil && !b.Resumed && p.checked() < b.Epoch
		if (recent || slices.Contains(p.Unverified, r)) && r != s.LeaderOf(p) {
			restarted = append(restarted, r)
		}
	}
	return restarted
}

// Verified reports whether none of a broker's replicas is Unverified. It visits every partition.
func (s *Snapshot) Verified(broker int32) bool {
	for t := range s.Topics() {
		for _, p := range t.Partitions {
			if p.CountsOn(broker) && slices.Contains(s.Unverified(t, p), broker) {
				return false
			}
		}
	}
	return true
}

// Incomplete reports whether a broker's replica is in a log directory that is LogDir.Incomplete.
func (s *Snapshot) Incomplete(p *Partition, broker int32) bool {
	b, dir := s.Broker(broker), p.Directory(broker)
	return b != nil && slices.ContainsFunc(b.LogDirs, func(d LogDir) bool { return d.Incomplete && (d.ID == dir || dir.Reserved()) })
}
