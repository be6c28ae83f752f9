package host

import "io/fs"

// InodeOf returns the zero value, because Windows has no inodes.
func InodeOf(fs.FileInfo) Inode { return Inode{} }
