package flash

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
)

type macHost struct{}

// ThisHost returns the Host for the computer that the program runs on.
func ThisHost() Host { return macHost{} }

func (macHost) Disks() ([]Disk, error) {
	list, err := diskutil("list", "-plist", "physical")
	if err != nil {
		return nil, err
	}
	all, err := diskutil("list", "-plist") // includes APFS containers
	if err != nil {
		return nil, err
	}
	var disks []Disk
	names, _ := list["WholeDisks"].([]any)
	for _, name := range names {
		info, err := diskutil("info", "-plist", text(name))
		if err != nil {
			return nil, err
		}
		if d := macDisk(info, all); d.Size > 0 {
			disks = append(disks, d)
		}
	}
	return disks, nil
}

func diskutil(args ...string) (map[string]any, error) {
	out, err := exec.Command("/usr/sbin/diskutil", args...).Output()
	if err != nil {
		return nil, fmt.Errorf("diskutil %s: %w", strings.Join(args, " "), err)
	}
	return parsePlist(bytes.NewReader(out))
}

// Open opens the raw device, which is much faster than the buffered device and bypasses the cache.
// macOS refuses to open it for writing while one of its volumes is mounted.
func (macHost) Open(d Disk) (Device, error) {
	f, err := os.OpenFile(strings.Replace(d.Path, "/dev/disk", "/dev/rdisk", 1), os.O_RDWR, 0)
	if err != nil {
		return nil, explain("open "+d.Path, err)
	}
	return macDevice{f}, nil
}

type macDevice struct{ *os.File }

// Sync ignores the errors with which a raw device reports that it does not support flushing.
func (d macDevice) Sync() error {
	err := d.File.Sync()
	if errors.Is(err, syscall.ENOTTY) || errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.ENOTSUP) {
		return nil
	}
	return err
}
