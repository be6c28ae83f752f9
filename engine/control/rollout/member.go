package rollout

import (
	"fmt"
	"strings"

	"cairn/engine/ensemble"
)

// behindMax is how many raft log entries a node may lag behind and still count as online.
const behindMax = 1000

// NodeOf returns what the ensemble knows about a node. The caller adds the state of its machine.
func NodeOf(m ensemble.ClusterMember, leader uint64) Node {
	return Node{Number: int32(m.Server), Alive: m.Alive && m.Behind <= behindMax, Votes: m.State == "leader" || m.State == "follower", Leads: m.Server == leader}
}

// NoImage returns the error for a node that was installed in another way.
func NoImage(node int32) error {
	return fmt.Errorf("node %d does not run the cairn image: upgrade its package on its own machine first", node)
}

// NoFile returns the error for a node whose board type is not among those of the update.
func NoFile(node int32, board string, boards []string) error {
	return fmt.Errorf("node %d has board type %s, but the update files are for %s: add an update file for its board", node, board, strings.Join(boards, ", "))
}
