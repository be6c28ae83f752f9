package diskguard

// network holds the arguments of SetNetwork.
type network struct{ faulty, replaceable bool }

// State is the part of a Guard's state that package linkguard needs.
type State struct {
	// Impaired means that a disk is too slow or too full for the node to take over roles. It is set from
	// half the timeout on, because disks that hang together do not reach it at the same moment.
	Impaired bool
	// Withdrawn means that the node takes no part in raft. Absent is also true while it rejoins.
	Withdrawn, Absent bool
}

// OnImpaired sets the function that is called when State.Impaired becomes true. It must not block.
func (g *Guard) OnImpaired(f func()) { g.onImpaired.Store(&f) }

// SetNetwork says whether the node's network is faulty, which counts like a stalled disk, and whether
// the other voters can replace the node. It does not block.
func (g *Guard) SetNetwork(faulty, replaceable bool) {
	if before := g.network.Swap(&network{faulty, replaceable}); faulty && !before.faulty {
		g.inbox.Wake()
	}
}

// State returns the result of the last sample.
func (g *Guard) State() State {
	v := g.view.Load()
	return State{Impaired: v.impaired, Withdrawn: v.away, Absent: v.withdrawn}
}
