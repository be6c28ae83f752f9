package ensemble

import "cmp"

// BuildName returns the name under which a node with the given Config.Build appears in
// ClusterMember.Build.
func BuildName(build string) string {
	return cmp.Or(build[:min(len(build), buildBytesMax)], "unnamed")
}
