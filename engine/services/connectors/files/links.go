package files

import (
	"errors"
	"os"
	"strings"

	"cairn/platform/host"
)

// linksMax is the kernel's limit on the symbolic links in one path.
const linksMax = 40

var errLinksChanged = errors.New("its symbolic links lead to another file than the one that was opened")

// checkLinks refuses an open file if its path has a symbolic link that belongs to neither root, this
// process's user nor the file's owner. Anyone who may write to a log directory could otherwise have
// the node copy its keys, or any other file that it can read, to the topic.
func checkLinks(path string, info os.FileInfo) error {
	owner := host.InodeOf(info).UID
	return followLinks(path, inodeOf(info), func(uid uint32) bool { return uid == 0 || uid == owner || uid == uint32(os.Geteuid()) })
}

// namesOf splits a path. The first name of an absolute path is "/".
func namesOf(path string) (names []string) {
	if strings.HasPrefix(path, "/") {
		names = []string{"/"}
	}
	return append(names, strings.FieldsFunc(path, func(r rune) bool { return r == '/' })...)
}
