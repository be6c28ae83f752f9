package doctor

import "cairn/engine/kafka/catalog"

const (
	// A node is persistently slower to store records than its peers. It keeps replicating, but it
	// is a leader or an in-sync replica only where no other replica can take its place. Grade: bad.
	codeNodeSuspended Code = "node-suspended"
)

func (d *diagnosis) suspension(s *catalog.Snapshot) {
	if x := s.Suspension; s.Suspended(x.Broker) && !x.Trial {
		d.addf(Bad, codeNodeSuspended, about(x.Broker),
			"node %d is slow: it often takes %d ms to store records, and the other nodes take %d ms. Writes no longer wait for it, unless too few replicas would remain. "+
				"Check its disk, its network cable and its CPU load; it returns by itself once it keeps up", x.Broker, x.DelayMs, x.PeersMs)
	}
}
