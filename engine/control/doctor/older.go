package doctor

import (
	"slices"

	"cairn/engine/ensemble"
)

// OlderNodes are the running nodes that this node refuses for their release.
type OlderNodes struct {
	IDs []uint64
	// Floor identifies the oldest release that it accepts.
	Floor string
}

// olderNodes reports the refused nodes, unless they are online again.
func (d *diagnosis) olderNodes(older OlderNodes, c ensemble.Cluster) {
	for _, id := range older.IDs {
		online := func(m ensemble.ClusterMember) bool { return m.Server == id && m.Alive }
		if !slices.ContainsFunc(c.Members, online) {
			d.addf(Bad, codeReleaseTooOld, about(id),
				"node %d is running, but is refused because its release is older than %s: upgrade that node, and do not run a recovery on it", id, older.Floor)
		}
	}
}
