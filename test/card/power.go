package card

import (
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// The request that shuts down ext4, and its argument that discards unwritten data and metadata
// (EXT4_IOC_SHUTDOWN and EXT4_GOING_FLAGS_NOLOGFLUSH in linux/ext4.h).
const (
	shutdownRequest = 0x8004587d
	noLogFlush      = 2
)

// CutPower discards everything that is only in the page cache, as a power failure does, and mounts
// the card again. It calls stop once the file system accepts no more writes; stop must end the
// processes that use the card. Writes that have reached the card survive, even if they were not
// flushed.
func (c *Card) CutPower(stop func()) error {
	var mounted unix.Stat_t
	if err := unix.Stat(c.Dir, &mounted); err != nil {
		return fmt.Errorf("stat %s: %w", c.Dir, err)
	}
	device := uint64(mounted.Dev) //nolint:unconvert // the type depends on the architecture
	link, err := os.Readlink(fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(device), unix.Minor(device)))
	if err != nil {
		return err
	}
	// Shutting down any other file system would take its data with it.
	if link = filepath.Base(link); c.child == nil || link != c.loop {
		return fmt.Errorf("%s is on the device %s, which is not this card", c.Dir, link)
	}
	loop, err := os.Open("/dev/" + c.loop) // keeps the device attached while nothing is mounted
	if err != nil {
		return err
	}
	defer func() { _ = loop.Close() }()
	root, err := os.Open(c.Dir)
	if err != nil {
		return err
	}
	err = unix.IoctlSetPointerInt(int(root.Fd()), shutdownRequest, noLogFlush)
	_ = root.Close()
	if err != nil {
		return fmt.Errorf("shut down %s: %w", c.Dir, err)
	}
	stop()
	if err := unix.Unmount(c.Dir, 0); err != nil {
		return fmt.Errorf("unmount %s: %w", c.Dir, err)
	}
	if err := unix.Mount(loop.Name(), c.Dir, "ext4", unix.MS_NOATIME, c.options); err != nil {
		return fmt.Errorf("mount %s again: %w", loop.Name(), err)
	}
	return nil
}
