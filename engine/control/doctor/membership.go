package doctor

import (
	"strings"

	"cairn/engine/base/plural"
	"cairn/engine/ensemble"
)

const (
	// The node serves clients alone, although its settings make it one node of a cluster. Grade:
	// bad.
	codeNodeAlone Code = "node-alone"
	// A new node has replaced an offline node, whose replicas and vote have moved to other nodes.
	// Grade: note.
	codeNodeReplaced Code = "node-replaced"
	// Nodes with this cluster's join secret serve clients outside the cluster. Grade: bad.
	codeSecondCluster Code = "second-cluster"
)

// Membership compares the cluster that a node is in with the one that it should be in.
type Membership struct {
	// WaitsFor, unless it is empty, says what keeps a standalone node with a join secret from
	// founding a cluster. It follows "waits for".
	WaitsFor string
	// Missing is the number of other machines that the settings expect, if the cluster has never
	// had another member. OtherSecret means that this cluster's join secret is not the one in the
	// settings.
	Missing     int
	OtherSecret bool
	Rivals      []Rival
	Replaced    []Replacement
}

// Rival is a node that has the cluster's join secret, and serves clients outside the cluster.
type Rival struct {
	Address string
	// Standalone means that the node is in no cluster.
	Standalone bool
}

// Replacement says that node New has taken the place of node Old, which still has Replicas.
type Replacement struct {
	Old, New int32
	Replicas int
}

func (d *diagnosis) membership(m Membership) {
	const alone = "this node serves clients alone, although its settings make it part of a cluster; "
	switch {
	case m.WaitsFor != "":
		d.addf(Bad, codeNodeAlone, about(d.node), alone+"it waits for %s", m.WaitsFor)
	case m.Missing > 0 && m.OtherSecret:
		d.addf(Bad, codeNodeAlone, about(d.node), alone+"its join secret is not the one in secret-file, so no machine with that file can join: "+
			"put the output of `cairn cluster secret` into that file on all machines, and restart them")
	case m.Missing > 0:
		d.addf(Bad, codeNodeAlone, about(d.node), alone+"it waits for %s to join: start them with the same secret-file and see their `cairn doctor`, or correct expect or join",
			plural.Count(m.Missing, "more machine"))
	}
	var members []string
	for _, r := range m.Rivals {
		if !r.Standalone {
			members = append(members, r.Address)
			continue
		}
		d.addf(Bad, codeSecondCluster, about(d.node, "rival", r.Address),
			"the node at %s has this cluster's join secret, but serves clients alone, because it has topics or znodes of its own: "+
				"export what you need from it, and then stop it and empty its data directory", r.Address)
	}
	if len(members) > 0 {
		d.addf(Bad, codeSecondCluster, wholeCluster,
			"a second cluster with the same join secret serves clients at %s, and each lacks what clients write to the other: "+
				"export what you need from one of them, stop all its nodes, empty their data directories, and start them again; "+
				"to keep both, run `cairn cluster secret rotate` on one, and update its secret-file", strings.Join(members, ", "))
	}
}

// replacedMember reports an offline member that has a replacement.
func (d *diagnosis) replacedMember(m ensemble.ClusterMember, r Replacement) {
	const remedy = "start it if it still has its disk; otherwise wait, or remove it with `cairn cluster remove %[1]d`"
	switch {
	case r.Replicas > 0:
		d.addf(Bad, codeNodeUnreachable, about(m.Server), "node %d is unreachable, and node %d is replacing it, but %s not re-created yet: "+remedy,
			r.Old, r.New, plural.Count(r.Replicas, "replica")+plural.Choose(r.Replicas, " is", " are"))
	case m.State == "leader" || m.State == "follower":
		d.addf(Bad, codeNodeUnreachable, about(m.Server), "node %d is unreachable, and node %d is replacing it, but does not have its vote yet: "+remedy, r.Old, r.New)
	default:
		d.addf(Note, codeNodeReplaced, about(m.Server),
			"node %d has replaced node %d, and nothing depends on the old node any more; the cluster removes it within about an hour, unless it returns", r.New, r.Old)
	}
}
