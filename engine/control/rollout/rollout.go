// Package rollout decides which node to update next in a rolling upgrade. It is for appliances:
// machines whose only program is cairn, and which are updated by installing a whole new version.
//
// One node is updated at a time, in a way that keeps the ensemble's quorum and each partition's
// minimum of in-sync replicas. The rollout stops at the first node that fails to come back with the
// new version, so a bad version reaches only one node.
//
// The package is pure. The caller tells the chosen node to install the update. That node takes the
// cluster's restart lock before it restarts, as in any planned restart, so an update never overlaps
// a restart that an operator has requested.
package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// BackMax is how long the update of one node may take before the rolling upgrade is stopped. It is
// long enough for three failed boots, or for the new version to run through its trial period and
// then be rolled back automatically.
const BackMax = 25 * time.Minute

// Node is the current state of one node.
type Node struct {
	Number  int32
	Version string // the running version
	Kept    bool   // the running version has passed its trial period and will not be rolled back
	Alive   bool   // the node is serving and has caught up
	Votes   bool   // the node is a voter
	Leads   bool   // the node is the ensemble's leader
	Needed  string // a partition that would have too few in-sync replicas without the node
	Failure string // why the node rolled back from the new version; empty if it did not
}

// Rollout is the state of a rolling upgrade in progress.
type Rollout struct {
	Version  string
	Updating bool          // a node was told to install Version and has not finished
	Node     int32         // the node being updated
	Since    time.Duration // time since that node was told to install
}

// Action is what the caller should do next.
type Action int

// The actions.
const (
	Wait   Action = iota // call Next again in a few seconds
	Update               // tell the node to install the version
	Stop                 // the rollout has failed or needs an operator
	Done                 // all nodes run the version
)

// Step is the result of Next. If the action is Update, Node is the node to update. If the action is
// Wait or Stop, Why gives the reason.
type Step struct {
	Action Action
	Node   int32
	Why    string
}

// Next returns the next step of the rollout, given the current state of all nodes.
func (r Rollout) Next(nodes []Node) Step {
	for _, n := range nodes {
		if n.Failure != "" {
			return Step{Stop, n.Number, fmt.Sprintf("node %d rolled back to version %s: %s", n.Number, n.Version, n.Failure)}
		}
	}
	if r.Updating {
		i := slices.IndexFunc(nodes, func(n Node) bool { return n.Number == r.Node })
		if i < 0 || !r.has(nodes[i]) {
			if r.Since > BackMax {
				return Step{Stop, r.Node, fmt.Sprintf("node %d did not come back with version %s within %v", r.Node, r.Version, BackMax)}
			}
			return Step{Wait, r.Node, fmt.Sprintf("node %d is installing version %s", r.Node, r.Version)}
		}
	}
	if i := slices.IndexFunc(nodes, func(n Node) bool { return n.Alive && n.Version == r.Version && !n.Kept }); i >= 0 {
		return Step{Wait, nodes[i].Number, fmt.Sprintf("node %d is still in its trial period for version %s", nodes[i].Number, r.Version)}
	}
	order := slices.Clone(nodes)
	// Update observers first, then voters, and the leader last, to minimize elections.
	slices.SortFunc(order, func(a, b Node) int {
		return cmp.Or(rank(a)-rank(b), cmp.Compare(a.Number, b.Number))
	})
	waits, offline := "", ""
	for _, n := range order {
		switch {
		case r.has(n):
		case !n.Alive:
			offline = cmp.Or(offline, fmt.Sprintf("node %d is offline: start or remove it, then run the update again", n.Number))
		default:
			why := needed(n, nodes)
			// Update this node only if no node before it in the order is waiting for a safe moment
			// to restart.
			if why == "" && waits == "" {
				return Step{Update, n.Number, ""}
			}
			waits = cmp.Or(waits, why)
		}
	}
	switch {
	case waits != "":
		return Step{Wait, 0, waits}
	case offline != "":
		return Step{Stop, 0, offline}
	}
	return Step{Action: Done}
}

// has reports whether a node has completed the update.
func (r Rollout) has(n Node) bool { return n.Alive && n.Kept && n.Version == r.Version }

func rank(n Node) int {
	switch {
	case n.Leads:
		return 2
	case n.Votes:
		return 1
	}
	return 0
}

// needed returns the reason why a node cannot be restarted now, or "" if it can. The restart must
// not cost the ensemble its quorum, or a partition its minimum of in-sync replicas. An outage that
// waiting cannot avoid is accepted: for example, an ensemble of two voters loses its quorum
// whichever voter restarts.
func needed(n Node, nodes []Node) string {
	voters, others := 0, 0
	for _, m := range nodes {
		if m.Votes {
			voters++
			if m.Alive && m.Number != n.Number {
				others++
			}
		}
	}
	if n.Votes && others < min(voters/2+1, voters-1) {
		return fmt.Sprintf("restarting node %d would leave %d of %d voters online, which is not a majority", n.Number, others, voters)
	}
	if n.Needed != "" {
		return fmt.Sprintf("restarting node %d would leave partition %s with too few in-sync replicas", n.Number, n.Needed)
	}
	return ""
}
