package relocate

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
)

// AsOwner calls do with the user and groups of a directory's owner, if the process runs as root.
// Files that do creates then belong to that user, and a symbolic link in the directory cannot make
// root write elsewhere. If root owns the directory, as is common for a mount point, the owner of the
// named file in it counts.
//
// The change applies to the whole process, so no other goroutine may use files in the meantime.
func AsOwner(dir, file string, do func() error) (err error) {
	if os.Geteuid() != 0 {
		return do()
	}
	var owner syscall.Stat_t
	if err := syscall.Stat(dir, &owner); err != nil {
		return &os.PathError{Op: "stat", Path: dir, Err: err}
	}
	if owner.Uid == 0 && (syscall.Lstat(filepath.Join(dir, file), &owner) != nil || owner.Uid == 0) {
		return do()
	}
	gid := os.Getegid()
	groups, err := os.Getgroups()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, syscall.Seteuid(0), syscall.Setegid(gid), syscall.Setgroups(groups)) }()
	if err := errors.Join(syscall.Setgroups(groupsOf(owner.Uid)), syscall.Setegid(int(owner.Gid)), syscall.Seteuid(int(owner.Uid))); err != nil {
		return fmt.Errorf("switch to user %d, who owns %s: %w; run this command as that user", owner.Uid, dir, err)
	}
	return do()
}

// groupsOf returns the groups of a user. A user without an account, as in a container, has none.
func groupsOf(uid uint32) (groups []int) {
	u, err := user.LookupId(strconv.FormatUint(uint64(uid), 10))
	if err != nil {
		return nil
	}
	names, _ := u.GroupIds() // the group of the directory is usually enough
	for _, name := range names {
		if gid, err := strconv.Atoi(name); err == nil {
			groups = append(groups, gid)
		}
	}
	return groups
}
