//go:build unix

package contexts

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"syscall"
)

func (s Store) lock() (*os.File, error) {
	dir, err := os.Open(string(s))
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX); err != nil {
		return nil, errors.Join(err, dir.Close())
	}
	return dir, nil
}

// checkPrivate verifies that a file has none of the forbidden permissions, and that it belongs to
// this user, to root, or to the user who ran sudo.
func checkPrivate(path string, forbidden fs.FileMode, verb string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if info.Mode()&forbidden != 0 {
		return fmt.Errorf("%s can be %s by other users: run `chmod 600` on it", path, verb)
	}
	stat, _ := info.Sys().(*syscall.Stat_t)
	if owner := int(stat.Uid); owner != 0 && owner != os.Geteuid() && (os.Geteuid() != 0 || os.Getenv("SUDO_UID") != strconv.Itoa(owner)) {
		return fmt.Errorf("%s belongs to another user", path)
	}
	return nil
}
