package appliance

import (
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/ext4"
	"cairn/platform/appliance/gpt"
	"cairn/platform/appliance/luks"
	"cairn/platform/appliance/vault"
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
	var s unix.Statfs_t
	if err := unix.Statfs(dataDir, &s); err != nil {
		return err
	}
	from := int64(remainsAt)
	if s.Blocks*uint64(s.Bsize) > ext4.Size { // the owner has grown it in another computer
		from = c.disk.Partition().Size()
	}
	if err := c.eraseOldData(from, !absent(overwriteFile)); err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(overwriteFile), os.Remove(discardFile), vfs.OS().SyncDir(dataDir))
}

// overwritePlain spares the first block, whose mark makes it start over after a power cut.
func (c *encryption) overwritePlain() error { return c.eraseOldData(pageSize, true) }

// eraseOldData erases the data partition from a position on, and the copies on the card.
func (c *encryption) eraseOldData(from int64, overwrite bool) error {
	err := c.eraseRange(partitionOf(c.disk), from, c.disk.Partition().Size(), overwrite)
	if err == nil && c.disk.Name != c.system.name { // the files from before the move, behind the forward record
		number := c.system.number(gpt.DataName)
		err = c.eraseRange(c.system.device(number), pageSize, c.system.table.Partitions[number-1].Size(), overwrite)
	}
	if err != nil {
		return fmt.Errorf("erase the plain data from before the encryption: %w", err)
	}
	c.wipeReports()
	return nil
}

func (c *encryption) eraseRange(device string, from, to int64, overwrite bool) error {
	// Some cards discard whole erase blocks, so the range must not share one with data in use.
	const grain = partitionGrain * gpt.SectorSize
	aligned := (from + grain - 1) / grain * grain
	_ = discardRange(device, aligned, to-aligned, func() { c.expectProgress(stopMax) }) // many devices cannot
	if !overwrite {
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
