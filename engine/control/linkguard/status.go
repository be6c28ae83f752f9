package linkguard

import (
	"errors"
	"maps"
	"slices"

	"cairn/engine/control/doctor"
)

var (
	errWithdrawn = errors.New("this node has given up its roles because of a faulty link or stalled writes; see `cairn doctor`")
	errStalled   = errors.New("writes wait, and nothing commits; see `cairn doctor`")
)

// status is the immutable result of a step.
type status struct {
	network doctor.Network
	// stalled means that znode writes through this node make no progress.
	stalled bool
}

// status describes the result of the last step.
func (m *monitor) status() *status {
	s, c := &status{}, m.cluster
	faulty := linksOf(m.faults)
	order := slices.Concat(m.excluded, c.byBlame(faulty))
	for _, l := range faulty {
		node, other := l[0], l[1]
		if slices.Index(order, other) < slices.Index(order, node) {
			node, other = other, node
		}
		s.network.Links = append(s.network.Links, doctor.Link{
			Node: int32(node), Peer: int32(other), Out: m.loss(node, other), In: m.loss(other, node),
			Withdrawn: c.reports[node].Withdrawn || (slices.Contains(m.excluded, node) && !c.reports[node].Serving),
			Unused:    !c.needs(l),
		})
	}
	for _, id := range slices.Sorted(maps.Keys(c.reports)) {
		r := c.reports[id]
		if r.Stall != noStall {
			s.network.Stalls = append(s.network.Stalls, doctor.WriteStall{Node: int32(id), Partitions: r.Stall == partitionStall, Withdrawn: r.Withdrawn})
		}
		s.stalled = s.stalled || (r.Stall == commitStall && r == c.leader())
	}
	return s
}

func (m *monitor) loss(from, to uint64) doctor.Loss {
	switch {
	case slices.Contains(m.faults, fault{From: from, To: to}):
		return doctor.LosesAll
	case slices.Contains(m.faults, fault{From: from, To: to, Large: true}):
		return doctor.LosesLarge
	}
	return doctor.LosesNothing
}
