package diskguard

import "slices"

// network holds the arguments of SetNetwork.
type network struct{ faulty, replaceable bool }

// State is the part of a Guard's state that package linkguard needs.
type State struct {
	// Impaired means that a disk is too slow for the node to take over roles.
	Impaired bool
	// Withdrawn means that the node takes no part in raft. Absent is also true while it rejoins.
	Withdrawn, Absent bool
}

// SetNetwork makes the node give up its roles as for a stalled disk, while its network is faulty and
// the other voters can replace it. It does not block.
func (g *Guard) SetNetwork(faulty, replaceable bool) {
	if before := g.network.Swap(&network{faulty, replaceable}); faulty && !before.faulty {
		g.inbox.Wake()
	}
}

// State returns the result of the last sample.
func (g *Guard) State() State {
	v := g.view.Load()
	return State{Impaired: len(v.stalls) > 0 || slices.Max(v.ages) >= g.timeout/2, Withdrawn: v.away, Absent: v.withdrawn}
}
