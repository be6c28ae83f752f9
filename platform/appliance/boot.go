package appliance

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/gpt"
	"cairn/platform/vfs"
)

// Where the boot partition and the setup partition are mounted.
const (
	bootDir  = "/boot"
	setupDir = "/setup"
)

// bootPartition is the FAT partition that the firmware boots from. Operators also copy files there,
// such as cairn.toml. FAT has no journal, so the partition is mounted read-only except while the
// change method runs.
type bootPartition struct {
	device, dir string
	// setup is a second partition for the operator's files, which desktops show. It may be nil.
	setup *bootPartition
	mu    sync.Mutex // held while the partition is mounted read-write
}

var errNoBoot = errors.New("the machine's boot partition is unusable; `cairn-image flash --keep-data` rewrites it")

// openBoot mounts the boot partition of a disk read-only. It returns nil on error.
func openBoot(d disk) (*bootPartition, error) {
	number := d.number(gpt.BootName)
	if number == 0 {
		return nil, fmt.Errorf("%s has no partition %s", d.name, gpt.BootName)
	}
	return mountFAT(d.device(number), bootDir)
}

// openSetup mounts the disk's setup partition, if there is one.
func (b *bootPartition) openSetup(d disk) (err error) {
	if number := d.number(gpt.SetupName); b != nil && number > 0 {
		b.setup, err = mountFAT(d.device(number), setupDir)
	}
	return err
}

func mountFAT(device, dir string) (*bootPartition, error) {
	if err := mountAll([]mount{{device, dir, "vfat", restrictedFlags | unix.MS_RDONLY, bootOptions}}); err != nil {
		return nil, err
	}
	return &bootPartition{device: device, dir: dir}, nil
}

// all returns the usable partitions for the operator's files, the boot partition first. b may be nil.
func (b *bootPartition) all() []*bootPartition {
	if b == nil {
		return nil
	}
	return append([]*bootPartition{b}, b.setup.all()...)
}

// holding returns the first partition that has a file with one of the names, or nil.
func (b *bootPartition) holding(names ...string) *bootPartition {
	for _, p := range b.all() {
		if findFile(p.dir, names...) != "" {
			return p
		}
	}
	return nil
}

// writeAll writes a file to each partition.
func (b *bootPartition) writeAll(name string, text []byte) (err error) {
	for _, p := range b.all() {
		err = errors.Join(err, p.change(func() error {
			f, err := os.Create(filepath.Join(p.dir, name))
			if err != nil {
				return err
			}
			_, err = f.Write(text)
			return errors.Join(err, f.Sync(), f.Close())
		}))
	}
	return err
}

// removeAll deletes the files with one of the names from each partition.
func (b *bootPartition) removeAll(names ...string) (err error) {
	for p := b.holding(names...); p != nil && err == nil; p = b.holding(names...) {
		err = p.change(func() error {
			return errors.Join(os.Remove(findFile(p.dir, names...)), vfs.OS().SyncDir(p.dir))
		})
	}
	return err
}

const bootOptions = "umask=0077" // the partition may hold the join secret

// change remounts the partition read-write, calls f, and remounts it read-only.
func (b *bootPartition) change(f func() error) error {
	if b == nil {
		return errNoBoot
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	remount := func(flags uintptr) error {
		if err := unix.Mount(b.device, b.dir, "vfat", restrictedFlags|unix.MS_REMOUNT|flags, bootOptions); err != nil {
			return fmt.Errorf("remount %s: %w", b.dir, err)
		}
		return nil
	}
	if err := remount(0); err != nil {
		return err
	}
	return errors.Join(f(), remount(unix.MS_RDONLY))
}
