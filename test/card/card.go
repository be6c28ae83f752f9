package card

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// sizeBytes is the default capacity of a card. Its image is a sparse file.
const sizeBytes = 8 << 30

// closeTimeout is how long Close waits for the kernel to release the card.
const closeTimeout = 30 * time.Second

// Card is a mounted card. Its methods must be called from one goroutine at a time.
type Card struct {
	Dir string // the mount point

	loop     string // name of the loop device, such as loop0
	options  string // of ext4
	child    *exec.Cmd
	models   io.WriteCloser // the child's standard input
	confirms io.Reader      // the child's standard output
}

// Available returns an error that says what is missing if this process cannot mount a card.
func Available() error {
	if os.Geteuid() != 0 {
		return errors.New("the SD card model needs root, to mount FUSE and a loop device")
	}
	for _, device := range []string{"/dev/fuse", "/dev/loop-control"} {
		if _, err := os.Stat(device); err != nil {
			return fmt.Errorf("the SD card model needs the kernel modules fuse and loop: %w", err)
		}
	}
	if _, err := exec.LookPath("mkfs.ext4"); err != nil {
		return fmt.Errorf("the SD card model needs the package e2fsprogs: %w", err)
	}
	return nil
}

// Mount creates the directory dir and mounts an empty card of 8 GiB on it. The card's data is kept
// in an unlinked file on the file system of dir's parent. The caller must call Close.
func Mount(dir string, model Model) (*Card, error) { return MountSize(dir, model, 0) }

// MountSize is like Mount for a card of the given bytes, a multiple of 4096. 0 means 8 GiB.
func MountSize(dir string, model Model, bytes int64) (*Card, error) {
	if err := Available(); err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	c := &Card{Dir: dir}
	if err = c.mount(cmp.Or(bytes, sizeBytes)); err == nil {
		err = c.SetModel(model)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("mount an SD card model on %s: %w", dir, err), c.Close())
	}
	return c, nil
}

// SetModel changes the card's speed. The zero Model is useful for setup and cleanup.
func (c *Card) SetModel(model Model) error {
	err := json.NewEncoder(c.models).Encode(model)
	if err == nil {
		_, err = c.confirms.Read(make([]byte, 1))
	}
	if err != nil {
		return fmt.Errorf("the FUSE server of %s has exited: %w", c.Dir, err)
	}
	return nil
}

// Remount sets options of ext4, such as commit=600.
func (c *Card) Remount(options string) error {
	c.options = options
	if err := unix.Mount("", c.Dir, "", unix.MS_REMOUNT|unix.MS_NOATIME, options); err != nil {
		return fmt.Errorf("remount %s with %s: %w", c.Dir, options, err)
	}
	return nil
}

// PID is the process ID of the FUSE server.
func (c *Card) PID() int { return c.child.Process.Pid }

// Close unmounts the card, discards its data and frees the loop device. The processes that use the
// card must have exited. Otherwise Close fails, and the card is freed when they exit.
func (c *Card) Close() error {
	if c.child == nil {
		return nil
	}
	child := c.child
	c.child = nil
	_ = c.models.Close()
	exited := make(chan error, 1)
	go func() { exited <- child.Wait() }()
	select {
	case err := <-exited:
		if err != nil {
			_ = unix.Unmount(c.Dir, unix.MNT_DETACH)
			return fmt.Errorf("the FUSE server of %s failed: %w", c.Dir, err)
		}
		return nil
	case <-time.After(closeTimeout):
		return fmt.Errorf("the card at %s is still in use after %v: end the processes that have files open on it", c.Dir, closeTimeout)
	}
}

// mount stacks ext4, a loop device and a FUSE file. Each layer holds the only reference to the layer
// below it, so unmounting ext4 frees them all.
func (c *Card) mount(bytes int64) error {
	if err := os.MkdirAll(c.Dir, 0o755); err != nil {
		return err
	}
	image, err := newImage(filepath.Dir(c.Dir), bytes)
	if err != nil {
		return err
	}
	defer func() { _ = image.Close() }()
	path := fusePath(c.Dir)
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		return err
	}
	defer func() { _ = os.Remove(path) }()
	defer func() { _ = unix.Unmount(path, unix.MNT_DETACH) }()
	if err := c.serve(image, path); err != nil {
		return err
	}
	loop, err := attachLoop(path)
	if err != nil {
		return err
	}
	defer func() { _ = loop.Close() }()
	c.loop = filepath.Base(loop.Name())
	if err := unix.Mount(loop.Name(), c.Dir, "ext4", unix.MS_NOATIME, c.options); err != nil {
		return fmt.Errorf("mount %s: %w", loop.Name(), err)
	}
	return nil
}

// newImage returns an unlinked file with an empty ext4. The inode tables and the journal are
// initialized now, because the kernel would otherwise write them during a measurement.
func newImage(dir string, bytes int64) (*os.File, error) {
	image, err := os.CreateTemp(dir, "card-*.img")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.Remove(image.Name()) }()
	if err := image.Truncate(bytes); err != nil {
		return nil, errors.Join(err, image.Close())
	}
	out, err := exec.Command("mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", image.Name()).CombinedOutput()
	if err != nil {
		return nil, errors.Join(fmt.Errorf("mkfs.ext4: %w: %s", err, out), image.Close())
	}
	return image, nil
}

// serve mounts FUSE on the file path, and starts the child that serves the image there.
func (c *Card) serve(image *os.File, path string) error {
	fd, err := unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC, 0) // os.Open would make it non-blocking
	if err != nil {
		return fmt.Errorf("open /dev/fuse: %w", err)
	}
	fuse := os.NewFile(uintptr(fd), "/dev/fuse")
	defer func() { _ = fuse.Close() }()
	if err := unix.Mount(childName, path, "fuse", 0, fmt.Sprintf("fd=%d,rootmode=100000,user_id=0,group_id=0", fd)); err != nil {
		return fmt.Errorf("mount FUSE: %w", err)
	}
	child := &exec.Cmd{
		Path: "/proc/self/exe", Args: []string{childName, c.Dir}, Dir: "/",
		// The server blocks in raw system calls, so it needs a second P and cannot stop for a collection.
		Env:         []string{"GOMAXPROCS=2", "GOGC=off", "GODEBUG=asyncpreemptoff=1"},
		ExtraFiles:  []*os.File{fuse, image},
		Stderr:      os.Stderr,
		SysProcAttr: &syscall.SysProcAttr{Setpgid: true},
	}
	if c.models, err = child.StdinPipe(); err != nil {
		return err
	}
	if c.confirms, err = child.StdoutPipe(); err != nil {
		return err
	}
	if err := child.Start(); err != nil {
		return fmt.Errorf("start the FUSE server: %w", err)
	}
	c.child = child
	return nil
}

// attachLoop opens a free loop device over the file path. The kernel detaches the device when its
// last user closes it.
func attachLoop(path string) (*os.File, error) {
	backing, err := unix.Open(path, unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	defer func() { _ = unix.Close(backing) }()
	control, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = control.Close() }()
	for range 100 {
		number, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
		if err != nil {
			return nil, fmt.Errorf("find a free loop device: %w", err)
		}
		loop, err := os.OpenFile(fmt.Sprintf("/dev/loop%d", number), os.O_RDWR, 0)
		if err != nil {
			return nil, err
		}
		config := unix.LoopConfig{Fd: uint32(backing), Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR}}
		if err = unix.IoctlLoopConfigure(int(loop.Fd()), &config); err == nil {
			return loop, nil
		}
		_ = loop.Close()
		if !errors.Is(err, unix.EBUSY) { // EBUSY: another process took the device first
			return nil, fmt.Errorf("set up %s: %w", loop.Name(), err)
		}
	}
	return nil, errors.New("other processes took every free loop device")
}
