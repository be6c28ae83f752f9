package doctor

import (
	"slices"

	"cairn/engine/kafka/catalog"
)

// recovery works out which form of `cairn topic recover` to suggest, so that one command gives
// every leaderless partition a leader.
type recovery struct {
	empty   bool // at least one partition has no online replica
	waiting bool // at least one partition waits for a resource
}

// add takes a leaderless partition into account, noting whether it has any online replica.
func (r *recovery) add(s *catalog.Snapshot, p *catalog.Partition) {
	if !slices.ContainsFunc(p.Replicas, func(id int32) bool { return s.ReplicaOnline(p, id) }) {
		r.empty = true
	}
}

// advice returns the suggested `cairn topic recover` command and describes what it does.
func (r *recovery) advice() string {
	if r.waiting { // the command would also discard the data of the waiting partitions
		return "end the shortage first, and run `cairn doctor` again"
	}
	if !r.empty {
		return "`cairn topic recover --i-know-that-data-may-be-lost` elects leaders from the remaining replicas, which may lack the latest records"
	}
	return "`cairn topic recover --empty --i-know-that-data-may-be-lost` elects leaders from the remaining replicas, which may lack the latest records, " +
		"and recreates partitions that have no replica left as empty partitions"
}
