package appliance

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/ext4"
	"cairn/platform/appliance/gpt"
	"cairn/platform/appliance/slot"
	"cairn/platform/vfs"
)

// Where things are on the data partition.
const (
	dataDir = "/data"
	nodeDir = "/data/node" // the node's data
)

const (
	// diskPatience is how long the disk may take to show up. A new version whose kernel lacks a module
	// goes back to the old one then.
	diskPatience = 2 * time.Minute
	diskPoll     = 100 * time.Millisecond
	// bootedVariable has the identifier of the boot partition, for the next process of this start: a
	// disk has got new ones in the first, which the firmware does not know yet.
	bootedVariable = "APPLIANCE_BOOTED"
)

// ownDisk waits for the disk that the machine was started from.
func (m *machine) ownDisk() (disk, error) {
	for began := time.Now(); ; m.ending.wait(diskPoll) {
		d, err := findOwnDisk()
		if err == nil || time.Since(began) > diskPatience || m.ending.ctx.Err() != nil {
			return d, err
		}
	}
}

func findOwnDisk() (disk, error) {
	return own(disks("/sys", "/dev"), cmp.Or(os.Getenv(bootedVariable), bootedFrom("/sys")))
}

// openData mounts the data partition, after it has got all of the disk.
func (m *machine) openData() error {
	if grown, err := m.disk.fill(); err != nil {
		m.log.Warn("the data partition keeps its size", "error", err)
	} else if grown {
		m.log.Info("the data partition fills the disk now", "disk", m.disk.name)
		if err := os.Setenv(bootedVariable, m.disk.table.Partitions[0].ID.String()); err != nil {
			return err
		}
	}
	number := m.disk.number(gpt.DataName) // own has found it
	device := m.disk.device(number)
	if err := m.eraseIfWanted(device); err != nil {
		return err
	}
	if err := identify(device); err != nil {
		m.log.Warn("the file system keeps the identity of its image", "error", err)
	}
	if err := mountAll([]mount{{device, dataDir, "ext4", quiet | unix.MS_NOATIME, ""}}); err != nil {
		return err
	}
	if err := m.data.check(); err != nil {
		return err
	}
	size := m.disk.table.Partitions[number-1].Size()
	go func() { // which takes minutes on a disk of some terabytes, and the node need not wait
		if err := growFileSystem(dataDir, size); err != nil {
			m.log.Warn("the data do not use all of the disk", "error", err)
		}
	}()
	return nil
}

// eraseIfWanted is the factory reset. An admin has asked for it, or somebody has put a file onto the
// boot partition. A power cut in between has it begin again.
func (m *machine) eraseIfWanted(device string) error {
	file := findFile(bootDir, resetNames...)
	if meta, _ := m.versions.meta(); !meta.Reset && file == "" { // a machine whose META is gone keeps its data
		return nil
	}
	m.log.Warn("factory reset: the data partition is erased")
	f, err := os.OpenFile(device, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	if err := errors.Join(ext4.Write(f), f.Sync(), f.Close()); err != nil {
		return fmt.Errorf("factory reset: %w", err)
	}
	if file != "" {
		err = m.boot.change(func() error { return errors.Join(os.Remove(file), vfs.OS().SyncDir(bootDir)) })
	}
	return errors.Join(err, m.versions.note(func(meta *slot.Meta) { meta.Reset = false }))
}

// resetNames are those of the file that asks for a factory reset. Editors add .txt to a name, and
// some systems hide that.
var resetNames = []string{"factory-reset", "factory-reset.txt"}

// findFile finds a file by its name in a directory, however it is written, or returns "".
func findFile(dir string, names ...string) string {
	all, _ := os.ReadDir(dir) // a partition that cannot be read has none
	for _, e := range all {
		for _, name := range names {
			if strings.EqualFold(e.Name(), name) {
				return filepath.Join(dir, e.Name())
			}
		}
	}
	return ""
}
