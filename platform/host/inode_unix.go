//go:build unix

package host

import (
	"io/fs"
	"syscall"
)

// InodeOf returns the inode of a result of os.Stat.
func InodeOf(info fs.FileInfo) Inode {
	s := info.Sys().(*syscall.Stat_t)
	return Inode{uint64(s.Dev), s.Ino, uint64(s.Nlink), s.Uid, s.Gid} // the types differ by architecture
}
