package appliance

import (
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/gpt"
	"cairn/platform/appliance/move"
	"cairn/platform/appliance/status"
	"cairn/platform/host"
)

const (
	// partitionGrain is the alignment of partition ends, in sectors. It is a multiple of the flash
	// erase block size.
	partitionGrain = 4 << 20 / gpt.SectorSize
	// unusedBytesMin is the least unused space that is reported.
	unusedBytesMin = 256 << 20
)

// filled returns the table in which the partition with that number takes the free space behind it.
// A disk that has the image's GUIDs, or is a copy on a larger disk, gets new GUIDs, so that it can be
// told from other disks. The table's size does not show whether a disk is new: Windows and some
// firmware move the backup table to the end of every disk that they see.
func (d disk) filled(number int) gpt.Table {
	t := d.table
	t.Sectors, t.Damaged, t.Partitions = max(t.Sectors, d.sectors), false, slices.Clone(t.Partitions)
	used := func(p gpt.Partition) bool { return p.Type != gpt.GUID{} }
	if next := slices.IndexFunc(t.Partitions[number:], used); next < 0 {
		t, _ = t.Grow(d.sectors, partitionGrain)
	} else { // the owner has added a partition
		data := &t.Partitions[number-1]
		data.Last = max(data.Last, t.Partitions[number+next].First/partitionGrain*partitionGrain-1)
	}
	renew := func(id *gpt.GUID) {
		if id.OfImage() || t.Sectors != d.table.Sectors {
			*id = randomGUID()
		}
	}
	renew(&t.ID)
	for i, p := range t.Partitions[:number] {
		if used(p) {
			renew(&t.Partitions[i].ID)
		}
	}
	return t
}

// visible returns the table of a system disk with a FAT partition that desktops show. On a Raspberry
// Pi that is the boot partition, because its firmware does not need an EFI system partition.
func visible(t gpt.Table) gpt.Table {
	if !t.Hybrid {
		t, _ = t.WithSetup(randomGUID())
	} else if i := t.Index(gpt.BootName); i >= 0 {
		t.Partitions = slices.Clone(t.Partitions)
		t.Partitions[i].Type = gpt.TypeBasicData
	}
	return t
}

// arrangeSystemDisk grows the data partition, and updates the layout of an earlier release.
func (m *machine) arrangeSystemDisk() error {
	d := &m.disk
	before, table := d.table.Partitions[d.number(gpt.DataName)-1], d.filled(d.number(gpt.DataName))
	// A mounted partition cannot change its number, and the target of a move has the old numbers. After a
	// rollback, files on the new partition would be ignored, and then take effect with the next update.
	staged := func(d move.Disk) bool { return d.Role == move.Staged }
	if d.number(gpt.SetupName) == 0 && m.versions.trial == nil && !mounted(dataDir) &&
		!slices.ContainsFunc(ownDrives.Disks(), staged) {
		table = visible(table)
	}
	id := d.table.Partitions[0].ID
	if err := d.repartition(table); err != nil {
		m.log.Warn("cannot grow the data partition", "error", err)
	} else if table.Partitions[table.Index(gpt.DataName)].Last > before.Last {
		m.log.Info("grew the data partition to fill the disk", "disk", d.name)
	}
	if err := m.boot.openSetup(*d); err != nil {
		m.log.Warn("cannot read the partition CAIRN-SETUP: format it as FAT to use it again", "error", err)
	}
	if id == d.table.Partitions[0].ID {
		return nil
	}
	return os.Setenv(bootedVariable, d.table.Partitions[0].ID.String())
}

// repartition writes a table unless the disk has it already, and informs the kernel.
func (d *disk) repartition(t gpt.Table) error {
	old := d.table
	if !old.Damaged && t.ID == old.ID && t.Sectors == old.Sectors && slices.Equal(t.Partitions, old.Partitions) {
		return nil
	}
	f, err := os.OpenFile("/dev/"+d.name, os.O_RDWR|unix.O_SYNC, 0)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	if err := replaceTable(f, old, t); err != nil {
		return err
	}
	d.table = t
	for i, p := range t.Partitions {
		change := func(operation int32) error { return changePartition(f, operation, p, i+1) }
		switch {
		case i >= len(old.Partitions):
			err = change(unix.BLKPG_ADD_PARTITION)
		case p.First != old.Partitions[i].First:
			err = errors.Join(change(unix.BLKPG_DEL_PARTITION), change(unix.BLKPG_ADD_PARTITION))
		case p.Last != old.Partitions[i].Last:
			err = change(unix.BLKPG_RESIZE_PARTITION)
		}
		if err != nil {
			return fmt.Errorf("tell the kernel the new size of %s: %w", d.device(i+1), err)
		}
	}
	return nil
}

// replaceTable leaves the old or the new table after a power failure. Writes to w must be synchronous.
func replaceTable(w io.WriterAt, old, t gpt.Table) error {
	// Writing the same bytes over the only intact copy cannot tear it.
	if old.Damaged {
		if err := old.Write(w); err != nil {
			return err
		}
	}
	if i := t.Index(gpt.SetupName); i >= 0 && old.Index(gpt.SetupName) < 0 {
		if _, err := w.WriteAt(gpt.SetupVolume(t.Partitions[i].First), t.Partitions[i].Offset()); err != nil {
			return fmt.Errorf("format %s: %w", gpt.SetupName, err)
		}
	}
	return t.Write(w)
}

// changePartition changes the kernel's view of a partition (include/uapi/linux/blkpg.h).
func changePartition(f *os.File, operation int32, p gpt.Partition, number int) error {
	partition := unix.BlkpgPartition{Start: p.Offset(), Length: p.Size(), Pno: int32(number)}
	request := unix.BlkpgIoctlArg{
		Op: operation, Datalen: int32(unsafe.Sizeof(partition)), Data: (*byte)(unsafe.Pointer(&partition)),
	}
	return ioctl(f, unix.BLKPG, unsafe.Pointer(&request))
}

func ioctl(f *os.File, request uintptr, argument unsafe.Pointer) error {
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), request, uintptr(argument))
	runtime.KeepAlive(f)
	if errno != 0 {
		return errno
	}
	return nil
}

// unusedSpace describes the space behind the data partition that belongs to no partition.
func (d disk) unusedSpace(number int) []host.Problem {
	data := d.table.Partitions[number-1]
	unused := d.sectors*gpt.SectorSize - data.Offset()
	for _, p := range d.table.Partitions[number-1:] {
		unused -= p.Size()
	}
	if unused < unusedBytesMin {
		return nil
	}
	cause := "the partition could not be grown; `cairn machine log` says why"
	if number < len(d.table.Partitions) {
		cause = "another partition is in the way; delete it in another computer"
	}
	text := fmt.Sprintf("the data partition has %s, and %s of the disk %s are unused: %s",
		status.FormatBytes(data.Size()), status.FormatBytes(unused), d.name, cause)
	return []host.Problem{{Kind: host.UnusedSpace, Text: text}}
}
