package files

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// followLinks returns nil if an absolute path leads to a file through trusted links only. It resolves
// each name relative to a descriptor, so that a link cannot be swapped between its check and its use.
func followLinks(path string, want inode, trusted func(uid uint32) bool) error {
	at, stat := unix.AT_FDCWD, unix.Stat_t{}
	defer func() { _ = unix.Close(at) }() // nothing is written
	for names, links := namesOf(path), 0; len(names) > 0; {
		name := names[0]
		next, err := unix.Openat(at, name, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		if err = unix.Fstat(next, &stat); err == nil && stat.Mode&unix.S_IFMT != unix.S_IFLNK {
			_ = unix.Close(at)
			at, names = next, names[1:]
			continue
		}
		target, n := make([]byte, unix.PathMax), 0
		if err == nil {
			n, err = unix.Readlinkat(next, "", target)
		}
		_ = unix.Close(next)
		switch links++; {
		case err != nil:
			return err
		case links > linksMax:
			return unix.ELOOP
		case !trusted(stat.Uid):
			return fmt.Errorf("the symbolic link %s belongs to user %d, who does not own the file; if the link is intended, give it to root with `chown -h`", name, stat.Uid)
		}
		names = append(namesOf(string(target[:n])), names[1:]...)
	}
	if (inode{stat.Dev, stat.Ino}) != want {
		return errLinksChanged
	}
	return nil
}

// mayHaveWriter returns false if no process has the file open for writing. Only then does the kernel
// grant a read lease, and only to the file's owner or to root (fcntl(2), "Leases").
func (c *content) mayHaveWriter() bool {
	if _, err := unix.FcntlInt(c.file.Fd(), unix.F_SETLEASE, unix.F_RDLCK); err != nil {
		return true
	}
	_, _ = unix.FcntlInt(c.file.Fd(), unix.F_SETLEASE, unix.F_UNLCK) // fails only if the lease is gone
	return false
}
