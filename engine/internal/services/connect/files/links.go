package files

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// linksMax is the kernel's limit on the symbolic links in one path.
const linksMax = 40

var errLinksChanged = errors.New("its symbolic links lead to another file than the one that was opened")

// checkLinks refuses an open file if its path has a symbolic link that belongs to neither root, this
// process's user nor the file's owner. Anyone who may write to a log directory could otherwise have
// the node copy its keys, or any other file that it can read, to the topic.
func checkLinks(path string, info os.FileInfo) error {
	owner := info.Sys().(*syscall.Stat_t).Uid
	return followLinks(path, inodeOf(info), func(uid uint32) bool { return uid == 0 || uid == owner || uid == uint32(os.Geteuid()) })
}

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

// namesOf splits a path. The first name of an absolute path is "/".
func namesOf(path string) (names []string) {
	if strings.HasPrefix(path, "/") {
		names = []string{"/"}
	}
	return append(names, strings.FieldsFunc(path, func(r rune) bool { return r == '/' })...)
}
