package appliance

import (
	"errors"
	"fmt"
	"sync"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/gpt"
)

// bootDir is where the boot partition is mounted.
const bootDir = "/boot"

// bootPartition is the FAT partition that the firmware boots from. Operators also copy files there,
// such as cairn.toml. FAT has no journal, so the partition is mounted read-only except while the
// change method runs.
type bootPartition struct {
	device string
	mu     sync.Mutex // held while the partition is mounted read-write
}

var errNoBoot = errors.New("the machine's boot partition is unusable; `cairn-image flash --keep-data` rewrites it")

// openBoot mounts the boot partition of a disk read-only. It returns nil on error.
func openBoot(d disk) (*bootPartition, error) {
	number := d.number(gpt.BootName)
	if number == 0 {
		return nil, fmt.Errorf("%s has no partition %s", d.name, gpt.BootName)
	}
	b := &bootPartition{device: d.device(number)}
	if err := mountAll([]mount{{b.device, bootDir, "vfat", restrictedFlags | unix.MS_RDONLY, bootOptions}}); err != nil {
		return nil, err
	}
	return b, nil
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
		if err := unix.Mount(b.device, bootDir, "vfat", restrictedFlags|unix.MS_REMOUNT|flags, bootOptions); err != nil {
			return fmt.Errorf("remount the boot partition: %w", err)
		}
		return nil
	}
	if err := remount(0); err != nil {
		return err
	}
	return errors.Join(f(), remount(unix.MS_RDONLY))
}
