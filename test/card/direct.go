package card

import (
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// MountDirect creates the directory dir and mounts the file system of a card on it, but without a model:
// its requests go directly to the disk of dir's parent. Unmounting dir frees everything.
func MountDirect(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	image, err := newImage(filepath.Dir(dir), sizeBytes)
	if err != nil {
		return err
	}
	defer func() { _ = image.Close() }()
	loop, err := attachLoop(fmt.Sprint("/proc/self/fd/", image.Fd()))
	if err != nil {
		return err
	}
	defer func() { _ = loop.Close() }()
	if err := unix.IoctlSetInt(int(loop.Fd()), unix.LOOP_SET_DIRECT_IO, 1); err != nil {
		return fmt.Errorf("enable direct I/O on %s: %w", loop.Name(), err)
	}
	if err := unix.Mount(loop.Name(), dir, "ext4", unix.MS_NOATIME, ""); err != nil {
		return fmt.Errorf("mount %s: %w", loop.Name(), err)
	}
	return nil
}
