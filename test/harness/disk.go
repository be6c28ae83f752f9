package harness

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"
)

const (
	blockBytes = 4096
	fillerName = "filler"

	// EXT4_IOC_SHUTDOWN and EXT4_GOING_FLAGS_NOLOGFLUSH of linux/ext4.h.
	ext4Shutdown   = 0x8004587d
	ext4NoLogFlush = 2
)

// Disk is an ext4 file system on a loop device. Its image is in memory, so neither the speed nor the
// free space of the machine's own disk matters, unless it is created in a file.
type Disk struct {
	t          testing.TB
	dir, image string
	frozen     *os.File // the pipe to guardDisks; nil unless the disk is frozen
}

// NewDisk mounts an empty disk on dir until the test ends. It needs MainIsolated.
func NewDisk(t testing.TB, dir string, bytes int64) *Disk {
	t.Helper()
	return newDisk(t, dir, bytes, true)
}

// NewDiskInFile is like NewDisk with the image in a sparse file, which does not count as the memory
// of its writers.
func NewDiskInFile(t testing.TB, dir string, bytes int64) *Disk {
	t.Helper()
	return newDisk(t, dir, bytes, false)
}

func newDisk(t testing.TB, dir string, bytes int64, inMemory bool) *Disk {
	t.Helper()
	if !isolated() {
		t.Fatal("a disk would outlive a test that times out: call harness.MainIsolated in TestMain")
	}
	store := t.TempDir()
	if inMemory {
		Must(t, unix.Mount("tmpfs", store, "tmpfs", 0, ""))
		t.Cleanup(func() { Must(t, unix.Unmount(store, unix.MNT_DETACH)) })
	}
	d := &Disk{t: t, dir: dir, image: filepath.Join(store, "disk")}
	Must(t, runInRoot("mkfs.ext4", "-q", "-m", "0", "-b", strconv.Itoa(blockBytes), d.image, strconv.FormatInt(bytes/blockBytes, 10)))
	d.mount()
	t.Cleanup(func() { Must(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	return d
}

// Remount sets options of ext4, until the next power cut.
func (d *Disk) Remount(options string) {
	d.t.Helper()
	Must(d.t, unix.Mount("", d.dir, "", unix.MS_REMOUNT|unix.MS_NOATIME, options))
}

// Sync flushes all files.
func (d *Disk) Sync() {
	d.t.Helper()
	d.control(unix.Syncfs)
}

// CutPower discards the page cache and the file system's uncommitted journal, and mounts the disk
// again. Writes that have reached the device stay: it has no volatile cache. No file may be open.
func (d *Disk) CutPower() {
	d.t.Helper()
	d.control(func(fd int) error { return unix.IoctlSetPointerInt(fd, ext4Shutdown, ext4NoLogFlush) })
	Eventually(d.t, "the last open file of "+d.dir, func() error { return unix.Unmount(d.dir, 0) })
	d.mount()
}

// Fill takes all free space, as another program would. A further call takes what was freed since.
func (d *Disk) Fill() {
	d.t.Helper()
	f, err := os.OpenFile(filepath.Join(d.dir, fillerName), os.O_CREATE|os.O_WRONLY, 0o600)
	Must(d.t, err)
	defer func() { Must(d.t, f.Close()) }()
	for bytes := int64(64 << 20); bytes >= blockBytes; {
		info, err := f.Stat()
		Must(d.t, err)
		if err := unix.Fallocate(int(f.Fd()), 0, info.Size(), bytes); errors.Is(err, unix.ENOSPC) {
			bytes /= 2
		} else {
			Must(d.t, err)
		}
	}
}

// Free releases the space that Fill has taken.
func (d *Disk) Free() {
	d.t.Helper()
	Must(d.t, os.Remove(filepath.Join(d.dir, fillerName)))
	d.Sync()
}

// mount uses a loop device that the kernel releases with the mount.
func (d *Disk) mount() {
	d.t.Helper()
	Must(d.t, runInRoot("mount", "-t", "ext4", "-o", "loop,noinit_itable", d.image, d.dir))
}

func (d *Disk) control(do func(fd int) error) {
	d.t.Helper()
	f, err := os.Open(d.dir)
	Must(d.t, err)
	Must(d.t, errors.Join(do(int(f.Fd())), f.Close()))
}

// CopyData copies the data directory of a running node at one moment. The result puts that copy
// back while the node is down, like a card that has acknowledged flushes without storing them.
func (n *Node) CopyData() (restore func()) {
	n.t.Helper()
	copied := filepath.Join(n.t.TempDir(), "data")
	n.WhilePaused(func() { Must(n.t, runInRoot("cp", "-a", n.Data(), copied)) })
	return func() {
		n.t.Helper()
		Must(n.t, os.RemoveAll(n.Data()))
		Must(n.t, runInRoot("cp", "-a", copied, n.Data()))
	}
}
