package ownstate

import "cairn/engine/ensemble/znode"

// InitialPath exists in a cluster that has set itself up from an initial site file, as a replacement
// machine does before an admin can restore it. A restore may replace what that file has created, if no
// record is lost. No backup has this znode.
const InitialPath = znode.PathSecret + "/site-file/initial"

// FromInitialFile reports whether a znode was created while the initial site file was being applied.
// That ends with the first change of InitialPath.
func FromInitialFile(t *znode.Tree, path string) bool {
	_, initial, applied := t.Peek(InitialPath)
	_, stat, exists := t.Peek(path)
	return applied && exists && stat.Czxid > initial.Czxid && (stat.Czxid < initial.Mzxid || initial.Mzxid == initial.Czxid)
}
