package relocate

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// Fits returns an error unless the destination's disk has free space for the source directory plus
// 10 %.
func Fits(from, to string) error {
	var need int64
	err := filepath.WalkDir(from, func(_ string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := e.Info()
		if err == nil {
			need += info.Sys().(*syscall.Stat_t).Blocks * 512 // stat(2) always counts 512-byte blocks
		}
		return err
	})
	if err != nil {
		return err
	}
	for {
		if _, err := os.Stat(to); err == nil || to == "/" {
			break
		}
		to = filepath.Dir(to)
	}
	var disk syscall.Statfs_t
	if err := syscall.Statfs(to, &disk); err != nil {
		return fmt.Errorf("get the free space of %s: %w", to, err)
	}
	if free := int64(disk.Bavail) * int64(disk.Bsize); free < need/10*11 { //nolint:unconvert // the types differ by architecture
		return fmt.Errorf("%s has %d MB of free space, which is not enough for %d MB of data", to, free/1e6, need/1e6)
	}
	return nil
}

// Copy copies the contents of one directory into another, and makes uid and gid their owner. The
// copy is durable when Copy returns.
func Copy(from, to string, uid, gid int) error {
	const private = 0o750
	if err := os.MkdirAll(to, private); err != nil {
		return err
	}
	if err := os.Chown(to, uid, gid); err != nil {
		return fmt.Errorf("%w (file systems such as FAT do not support file ownership: use ext4)", err)
	}
	test := exec.Command("test", "-w", to)
	test.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}}
	test.Dir = "/"
	if err := test.Run(); err != nil {
		return fmt.Errorf("the service's user cannot access %s because it lacks permission on a parent directory: mount the disk elsewhere, such as /srv/disk", to)
	}
	// Use cp because it preserves sparse files. Log segments and their indexes are sparse.
	if out, err := exec.Command("cp", "-a", "--sparse=auto", from+"/.", to).CombinedOutput(); err != nil {
		return fmt.Errorf("copy the data: %w: %s", err, strings.TrimSpace(string(out)))
	}
	owner := strconv.Itoa(uid) + ":" + strconv.Itoa(gid)
	if out, err := exec.Command("chown", "-R", owner, to).CombinedOutput(); err != nil {
		return fmt.Errorf("change the data's owner to the service's user: %w: %s", err, strings.TrimSpace(string(out)))
	}
	if out, err := exec.Command("sync", "--file-system", to).CombinedOutput(); err != nil {
		return fmt.Errorf("flush %s to disk: %w: %s", to, err, out)
	}
	return nil
}
