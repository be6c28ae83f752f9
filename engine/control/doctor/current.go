package doctor

import "slices"

// Current reports whether the node has an up-to-date view of the cluster. Otherwise the absence of a
// finding does not prove that its problem has ended.
func (f *Facts) Current() bool {
	stalled := slices.ContainsFunc(f.Stalls, func(s Stall) bool { return s.Node == f.Node })
	return f.Unready == nil && !f.Partial && !stalled && f.Cluster.Leader != 0
}
