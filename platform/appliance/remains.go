package appliance

import (
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/ext4"
	"cairn/platform/appliance/gpt"
	"cairn/platform/appliance/internal/luks"
	"cairn/platform/appliance/internal/vault"
	"cairn/platform/vfs"
)

// A new encrypted file system covers only the start of its partition, and the rest may hold what was
// there before. These empty files ask for that rest to be erased before the file system grows.
const (
	discardFile   = dataDir + "/discard-remains"
	overwriteFile = dataDir + "/overwrite-remains" // the machine has had plain data
	remainsAt     = luks.DataOffset + ext4.Size
)

// eraseRemains starts over after a power cut.
func (c *encryption) eraseRemains() error {
	if absent(discardFile) {
		return nil
	}
	var s unix.Statfs_t
	err := unix.Statfs(dataDir, &s)
	if err == nil && s.Blocks*uint64(s.Bsize) <= ext4.Size { // the owner may have grown it in another computer
		err = c.eraseRange(partitionOf(c.disk), remainsAt, c.disk.Partition().Size())
	}
	if err == nil && c.disk.Name != c.system.name { // the files from before the move, behind the forward record
		number := c.system.number(gpt.DataName)
		err = c.eraseRange(c.system.device(number), pageSize, c.system.table.Partitions[number-1].Size())
	}
	if err != nil {
		return fmt.Errorf("erase the plain data from before the encryption: %w", err)
	}
	c.wipeReports()
	return errors.Join(os.RemoveAll(overwriteFile), os.Remove(discardFile), vfs.OS().SyncDir(dataDir))
}

func (c *encryption) eraseRange(device string, from, to int64) error {
	// Some cards discard whole erase blocks, so the range must not share one with data in use.
	const grain = partitionGrain * gpt.SectorSize
	aligned := (from + grain - 1) / grain * grain
	_ = discardRange(device, aligned, to-aligned, func() { c.expectProgress(stopMax) }) // many devices cannot
	if absent(overwriteFile) {
		return nil
	}
	c.log.Info("encryption: overwriting the plain data", "device", device)
	return withPartition(device, func(f *os.File) error { return c.overwrite(f, from, to) })
}

func (c *encryption) overwrite(f *os.File, from, to int64) error {
	logged := time.Now()
	return vault.Overwrite(f, from, to, func(at int64) error {
		c.expectProgress(stopMax)
		if time.Since(logged) > time.Minute {
			logged = time.Now()
			c.log.Info("encryption: still overwriting the plain data", "percent", 100*at/to)
		}
		return c.ending.ctx.Err()
	})
}

// wipeReports removes the log that the plain machine has written to its card.
func (c *encryption) wipeReports() {
	for _, b := range c.boot.all() {
		name := findFile(b.dir, reportName)
		if info, missing := os.Stat(name); missing == nil {
			if err := b.change(func() error { return wipe(name, int(info.Size())) }); err != nil {
				c.log.Warn("encryption: cannot wipe "+reportName, "error", err)
			}
		}
	}
}
