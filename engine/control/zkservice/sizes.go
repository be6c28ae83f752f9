package zkservice

import (
	"path"

	"cairn/engine/ensemble/raftlog"
	"cairn/platform/vfs"
)

// DirSizes returns the function for Deps.DirSizes, given the ensemble's directory. A subdirectory that
// cannot be read counts as empty.
func DirSizes(fs vfs.FS, dir string) func() (snapshots, log int64) {
	sum := func(subdirectory string) (bytes int64) {
		files, _ := fs.List(path.Join(dir, subdirectory))
		for _, f := range files {
			bytes += f.Size
		}
		return bytes
	}
	return func() (int64, int64) { return sum(raftlog.Directories[1]), sum(raftlog.Directories[0]) }
}
