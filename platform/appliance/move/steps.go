package move

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"

	"cairn/platform/appliance/ext4"
	"cairn/platform/appliance/gpt"
	"cairn/platform/appliance/status"
	"cairn/platform/appliance/vault"
)

// Device is a whole disk.
type Device interface {
	io.ReaderAt
	io.WriterAt
	Sync() error
	Close() error
}

// Host is the machine on which a move runs.
type Host interface {
	// Disks returns all disks, inspected.
	Disks() []Disk
	// Open opens a disk. Its first reads come from the disk, not from the host's cache.
	Open(name string) (Device, error)
	// CopyData makes the target's file system equal to the one in use, durably, and verifies it.
	CopyData(target Disk) error
	// ReleaseData unmounts the file system in use.
	ReleaseData() error
}

// ErrInDoubt means that Complete failed after it had released the data. Only the disks can tell
// whether the move was committed, so the machine must reboot.
var ErrInDoubt = errors.New("the move may not have been recorded")

// change runs f on a disk, and then syncs the disk.
func change(h Host, d Disk, f func(Device) error) error {
	dev, err := h.Open(d.Name)
	if err == nil {
		if err = f(dev); err == nil {
			err = dev.Sync()
		}
		err = errors.Join(err, dev.Close())
	}
	if err != nil {
		return Explain(h, d, fmt.Errorf("%s: %w", d, err))
	}
	return nil
}

// Explain replaces an I/O error if the disk has disappeared. Linux then reports that the disk is
// full, or that a file is missing.
func Explain(h Host, d Disk, err error) error {
	if _, missing := Named(h.Disks(), d.Name); missing != nil {
		return fmt.Errorf("%s was disconnected", d)
	}
	return err
}

func flush(h Host, d Disk) error { return change(h, d, func(Device) error { return nil }) }

// inOrder makes each write durable before the next begins.
type inOrder struct{ Device }

func (d inOrder) WriteAt(p []byte, at int64) (int, error) {
	n, err := d.Device.WriteAt(p, at)
	if err == nil {
		err = d.Sync()
	}
	return n, err
}

// Stage erases the target, and creates an empty data partition on it. It returns the staged disk.
func Stage(h Host, o Order, m Machine, target Disk) (Disk, error) {
	data := gpt.Partition{Type: gpt.TypeLinux, ID: derive(o.ID, gpt.DataName), Name: stagedName, First: grain / gpt.SectorSize}
	table := gpt.Table{ID: o.ID, LargeBlocks: target.BlockSize != gpt.SectorSize}
	if o.Purpose == status.PurposeInstall {
		data.First, data.Attributes = m.System.Partition().First, installedAttribute
		table.Partitions = make([]gpt.Partition, m.System.Number-1) // unused until the activation
	}
	table.Partitions = append(table.Partitions, data)
	table, _ = table.Grow(target.Size/gpt.SectorSize, grain/gpt.SectorSize)
	err := change(h, target, func(dev Device) error {
		if err := wipe(dev, target, o.ID); err != nil {
			return err
		}
		if err := format(dev, o, m, data.Offset()); err != nil {
			return err
		}
		if err := dev.Sync(); err != nil {
			return err
		}
		return table.Write(inOrder{dev}) // its last write replaces the claim
	})
	if err != nil {
		return Disk{}, err
	}
	staged, err := Named(h.Disks(), target.Name)
	if err == nil && (!o.IsStaged(staged) || staged.Table.Damaged) {
		err = fmt.Errorf("%s reads back differently from what was written: the disk may be failing", target)
	}
	return staged, err
}

// IsStaged reports whether Stage has finished with a disk.
func (o Order) IsStaged(d Disk) bool { return d.Role == Staged && d.ID == o.ID }

// wipe claims a disk for an order, and then zeroes both ends, where partition tables and the labels
// of RAID and volume managers are. The claim is the first write: it lets a resumed order recognize
// a disk whose fingerprint has changed.
func wipe(dev Device, d Disk, order gpt.GUID) error {
	claim, zeros := make([]byte, gpt.SectorSize), make([]byte, grain)
	copy(claim[copy(claim, claimMagic):], order[:])
	for _, w := range []struct {
		data []byte
		at   int64
	}{{claim, 0}, {zeros[gpt.SectorSize:], gpt.SectorSize}, {zeros[:mebibyte], d.Size - mebibyte}} {
		if _, err := (inOrder{dev}).WriteAt(w.data, w.at); err != nil {
			return err
		}
	}
	return nil
}

// format writes an empty file system, or a record that points to the data disk.
func format(dev Device, o Order, m Machine, at int64) error {
	if !o.CopiesData(m) {
		return Forward{Self: o.ID, To: m.Data.ID, Disk: m.Data.String()}.write(dev, at)
	}
	partition := struct {
		io.ReaderAt
		io.WriterAt
	}{io.NewSectionReader(dev, at, ext4.Size), io.NewOffsetWriter(dev, at)}
	if err := ext4.Write(partition); err != nil {
		return err
	}
	return ext4.SetIdentity(partition, ext4.Identity{UUID: o.ID, HashSeed: derive(o.ID, "hash seed")})
}

// Complete finishes the copy to a staged disk, and commits the move. The node must not be running.
// After any error but ErrInDoubt, the source is still in use.
func Complete(h Host, o Order, m Machine, staged Disk) error {
	if o.CopiesData(m) {
		if err := h.CopyData(staged); err != nil {
			return err
		}
	}
	source := m.Data
	if o.Purpose == status.PurposeInstall {
		source = m.System
		if err := copySystem(h, m.System, staged); err != nil {
			return err
		}
	}
	// The disk may have been replaced by another with the same device name.
	if now, err := Named(h.Disks(), staged.Name); err != nil || !o.IsStaged(now) {
		return fmt.Errorf("%s was disconnected during the copy", staged)
	}
	if err := h.ReleaseData(); err != nil {
		return err
	}
	record := Forward{Installed: o.Purpose == status.PurposeInstall, Self: source.ID, To: o.ID, Disk: staged.String()}
	if err := writeForward(h, source, record); err != nil {
		return fmt.Errorf("%w: %w", ErrInDoubt, err)
	}
	return nil
}

// Point makes the system disk point to a disk with data. The system disk's own file system, if it
// has one, must be unmounted, and is lost.
func Point(h Host, system, data Disk) error {
	return writeForward(h, system, Forward{Self: system.ID, To: data.ID, Disk: data.String()})
}

func writeForward(h Host, d Disk, f Forward) error {
	return change(h, d, func(dev Device) error { return f.write(dev, d.Partition().Offset()) })
}

// write writes the record, and then its copy, to the partition at an offset.
func (f Forward) write(dev Device, at int64) error {
	if _, err := (inOrder{dev}).WriteAt(f.encode(), at+superblockAt); err != nil {
		return err
	}
	_, err := dev.WriteAt(f.encode(), at)
	return err
}

// activateTarget writes the final partition table. A repetition writes the same bytes, so it cannot
// tear the only intact copy.
func activateTarget(h Host, from, target Disk) error {
	// The commit may have been read from the disk's cache, after a reboot without a loss of power.
	if err := flush(h, from); err != nil {
		return err
	}
	if target.Encrypted && target.Role == Staged { // later evictions would miss the keys on the old disk
		if err := destroyKeys(h, from); err != nil {
			return err
		}
	}
	table := target.Table
	table.Partitions = slices.Clone(table.Partitions)
	data := &table.Partitions[target.Number-1]
	if from.Forward.Installed {
		table.Hybrid = from.Table.Hybrid
	}
	switch {
	case target.Role != Staged:
	case !from.Forward.Installed:
		data.Name = volumeName
	case from.Number != target.Number:
		return fmt.Errorf("%s does not have the partitions of %s", target, from)
	default:
		data.Name = gpt.DataName
		for i, p := range from.Table.Partitions[:from.Number-1] {
			p.ID = derive(target.ID, p.Name)
			table.Partitions[i] = p
		}
	}
	return change(h, target, func(dev Device) error { return table.Write(inOrder{dev}) })
}

func destroyKeys(h Host, d Disk) error {
	return change(h, d, func(dev Device) error { return vault.Destroy(dev, d.Partition().Offset()) })
}

// Erase makes a data disk blank, for a factory reset.
func Erase(h Host, d Disk) error {
	if d.Encrypted {
		if err := destroyKeys(h, d); err != nil {
			return err
		}
	}
	return change(h, d, func(dev Device) error {
		if _, err := (inOrder{dev}).WriteAt(make([]byte, mebibyte), d.Partition().Offset()); err != nil {
			return err
		}
		return wipe(dev, d, gpt.GUID{})
	})
}

// derive returns a version 4 GUID that depends only on its arguments.
func derive(id gpt.GUID, name string) gpt.GUID {
	sum := sha256.Sum256(append(id[:], name...))
	sum[7], sum[8] = sum[7]&0x0f|0x40, sum[8]&0x3f|0x80
	return gpt.GUID(sum[:16])
}
