package move

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"cairn/platform/appliance/gpt"
)

// extent is a range of bytes.
type extent struct{ at, size int64 }

// copySystem copies the partitions before the data partition to the same place on the target, and
// reads them back. The copy is by sector, so signed files, both slots and their boot counters are
// unchanged.
func copySystem(h Host, system, target Disk) error {
	source, err := h.Open(system.Name)
	if err != nil {
		return fmt.Errorf("%s: %w", system, err)
	}
	defer func() { _ = source.Close() }() // it is only read
	var extents []extent
	for _, p := range system.Table.Partitions[:system.Number-1] {
		used := []extent{{0, p.Size()}}
		if p.Name == gpt.BootName {
			if used, err = usedByFAT(io.NewSectionReader(source, p.Offset(), p.Size()), p.Size()); err != nil {
				return fmt.Errorf("the boot partition: %w", err)
			}
		}
		for _, e := range used {
			extents = append(extents, extent{p.Offset() + e.at, e.size})
		}
	}
	var want uint32
	err = change(h, target, func(dev Device) (err error) {
		want, err = transfer(source, dev, extents)
		return err
	})
	if err != nil {
		return err
	}
	return change(h, target, func(dev Device) error {
		got, err := transfer(dev, nil, extents)
		if err == nil && got != want {
			err = errors.New("the system reads back differently from what was written: the disk may be failing")
		}
		return err
	})
}

// transfer returns the checksum of the extents. It also copies them, unless to is nil.
func transfer(from io.ReaderAt, to io.WriterAt, extents []extent) (sum uint32, err error) {
	buffer := make([]byte, mebibyte)
	for _, e := range extents {
		for at := e.at; at < e.at+e.size; at += mebibyte {
			b := buffer[:min(mebibyte, e.at+e.size-at)]
			if _, err := from.ReadAt(b, at); err != nil {
				return 0, fmt.Errorf("read the system: %w", err)
			}
			sum = crc32.Update(sum, crc32.IEEETable, b)
			if to == nil {
				continue
			}
			if _, err := to.WriteAt(b, at); err != nil {
				return 0, fmt.Errorf("write the system: %w", err)
			}
		}
	}
	return sum, nil
}

// usedByFAT returns the parts of a FAT32 volume that are not free clusters, in order. Most of the
// boot partition is free, and a USB stick is slow. A volume of another kind is returned whole.
func usedByFAT(r io.ReaderAt, size int64) ([]extent, error) {
	const tableBytesMax = 16 * mebibyte
	b, le := make([]byte, gpt.SectorSize), binary.LittleEndian
	if _, err := r.ReadAt(b, 0); err != nil {
		return nil, err
	}
	sector := int64(le.Uint16(b[11:]))
	cluster, tableAt, tableSize := int64(b[13])*sector, int64(le.Uint16(b[14:]))*sector, int64(le.Uint32(b[36:]))*sector
	dataAt := tableAt + int64(b[16])*tableSize
	fat32, mirrored := le.Uint16(b[22:]) == 0, b[40]&0x80 == 0
	if !fat32 || !mirrored || cluster == 0 || b[16] == 0 || tableSize == 0 || tableSize > tableBytesMax || dataAt >= size {
		return []extent{{0, size}}, nil
	}
	table := make([]byte, tableSize)
	if _, err := r.ReadAt(table, tableAt); err != nil {
		return nil, err
	}
	used := []extent{{0, dataAt}}
	for entry, at := int64(8), dataAt; entry+4 <= tableSize && at+cluster <= size; entry, at = entry+4, at+cluster {
		switch last := &used[len(used)-1]; {
		case le.Uint32(table[entry:])&0x0fffffff == 0:
		case last.at+last.size == at:
			last.size += cluster
		default:
			used = append(used, extent{at, cluster})
		}
	}
	return used, nil
}
