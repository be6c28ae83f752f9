package group

// State is the state of a group in the classic protocol (ClassicGroupState).
type State uint8

// Group states. A group goes Empty → PreparingRebalance → CompletingRebalance → Stable. It returns
// to PreparingRebalance whenever its members change, and goes from there to Empty if none is left.
const (
	Empty State = iota
	// PreparingRebalance is the join phase: JoinGroup requests wait for the remaining members.
	PreparingRebalance
	// CompletingRebalance is the sync phase: SyncGroup requests wait for the leader's assignment.
	CompletingRebalance
	Stable
	// Dead is the state reported for a group that does not exist.
	Dead
)

// String is the state's name on the wire.
func (s State) String() string {
	switch s {
	case Empty:
		return "Empty"
	case PreparingRebalance:
		return "PreparingRebalance"
	case CompletingRebalance:
		return "CompletingRebalance"
	case Stable:
		return "Stable"
	default:
		return "Dead"
	}
}
