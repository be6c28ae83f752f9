package cluster

import (
	"errors"
	"path"

	"cairn/engine/ensemble/membership"
	"cairn/platform/vfs"
)

// IsListedMember reports whether a data directory belongs to a member of a cluster that lists its
// members in the nodes' settings. Such a directory has the member.json that every member has in its
// ensemble directory, but no cluster.json.
func IsListedMember(fs vfs.FS, dir, ensembleDir string) bool {
	if _, err := fs.Stat(path.Join(dir, ensembleDir, membership.Protected.Name)); err != nil {
		return false
	}
	_, err := fs.Stat(path.Join(dir, StateFile.Name))
	return errors.Is(err, vfs.ErrNotExist)
}
