package move

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strings"

	"cairn/platform/appliance/ext4"
	"cairn/platform/appliance/gpt"
)

const (
	// signatureSize covers the superblocks of all file systems in signatures.
	signatureSize = 68 << 10
	// samples is how many blocks between its ends a blank disk must have empty.
	samples = 64
	// describedMax is the number of partitions that a description lists.
	describedMax = 8
	extMagic     = "\x53\xef"
)

var signatures = [...]struct {
	at          int
	magic, name string
}{
	{0, "LUKS\xba\xbe", "LUKS"},
	{3, "-FVE-FS-", "BitLocker"},
	{3, "NTFS    ", "NTFS"},
	{3, "EXFAT   ", "exFAT"},
	{82, "FAT32   ", "FAT"},
	{54, "FAT1", "FAT"},
	{0, "XFSB", "XFS"},
	{32, "NXSB", "APFS"},
	{512, "LABELONE", "LVM"},
	{4096, "\xfc\x4e\x2b\xa9", "Linux RAID"},
	{superblockAt + 0x38, extMagic, "ext4"},
	{4086, "SWAPSPACE2", "swap"},
	{32769, "CD001", "ISO 9660"},
	{65600, "_BHRfS_M", "Btrfs"},
}

// fileSystem names the content that begins with head, or returns "".
func fileSystem(head []byte) string {
	for _, s := range signatures {
		if len(head) > s.at && bytes.HasPrefix(head[s.at:], []byte(s.magic)) {
			return s.name
		}
	}
	return ""
}

// Survey describes the content of an inspected disk, and takes its fingerprint. It reads both ends
// of the disk, samples between them, and the start of each partition, where most file systems
// record each mount.
func (d *Disk) Survey(r io.ReaderAt) error {
	d.Blank, d.Holds, d.unused, d.fingerprint = false, "unreadable", false, nil
	sum := sha256.New()
	var failure error
	read := func(at, size int64) []byte {
		if at < 0 || at >= d.Size {
			return nil
		}
		b := make([]byte, min(size, d.Size-at))
		if _, err := r.ReadAt(b, at); err != nil && failure == nil {
			failure = fmt.Errorf("read %s at byte %d: %w", d.Name, at, err)
		}
		for block := range slices.Chunk(b, 4096) {
			if isEmpty(block) { // most are, and small CPUs hash slowly
				block = block[:1]
			}
			sum.Write(binary.BigEndian.AppendUint16(nil, uint16(len(block))))
			sum.Write(block)
		}
		return b
	}
	head, tail := read(0, mebibyte), read(max(0, d.Size-mebibyte), mebibyte)
	blank := isEmpty(head) && isEmpty(tail)
	for i := range int64(samples) {
		blank = isEmpty(read(d.Size/samples*i&^4095, 4096)) && blank
	}
	// Erase leaves old records in the middle of the disk.
	erased := bytes.HasPrefix(head, []byte(claimMagic)) && isEmpty(head[len(claimMagic):]) && isEmpty(tail)
	var parts []string
	for _, p := range d.partitions(head) {
		kind := fileSystem(read(p.Offset(), signatureSize))
		parts = append(parts, cmp.Or(Printable(p.Name+" "+kind), "unknown"))
	}
	if more := len(parts) - describedMax; more > 0 {
		parts = append(parts[:describedMax], fmt.Sprintf("and %d more", more))
	}
	if d.Role == System && d.Forward == nil {
		d.unused, _ = ext4.Fresh(io.NewSectionReader(r, d.Partition().Offset(), ext4.Size)) // false after an error
	}
	if failure != nil {
		return failure
	}
	d.Blank, d.fingerprint = blank || erased, sum.Sum(nil)
	d.Holds = d.describe(fileSystem(head), parts)
	return nil
}

// isEmpty reports whether b is as a new or trimmed disk returns it.
func isEmpty(b []byte) bool {
	return len(b) == 0 || (b[0] == 0 || b[0] == 0xff) && bytes.Count(b, b[:1]) == len(b)
}

// partitions returns the entries of the GPT, or else of the MBR at the start of head.
func (d *Disk) partitions(head []byte) (all []gpt.Partition) {
	for _, p := range d.Table.Partitions {
		if p.Type != (gpt.GUID{}) {
			all = append(all, p)
		}
	}
	if d.Table.Sectors > 0 || len(head) < gpt.SectorSize || string(head[510:512]) != "\x55\xaa" || fileSystem(head) != "" {
		return all
	}
	for at := 446; at < 510; at += 16 {
		if head[at+4] != 0 {
			all = append(all, gpt.Partition{First: int64(binary.LittleEndian.Uint32(head[at+8:])) * d.BlockSize / gpt.SectorSize})
		}
	}
	return all
}

func (d *Disk) describe(whole string, parts []string) string {
	switch {
	case d.Blank:
		return "nothing"
	case d.Role == Staged || d.claim != gpt.GUID{}:
		return "an unfinished cairn copy"
	case d.Role == System && d.Forward != nil && !d.Forward.Installed:
		return "cairn system"
	case d.Forward != nil:
		return "old cairn files, moved to " + d.Forward.Disk
	case d.unused:
		return "a cairn image that has never started"
	case d.Role == System && d.Encrypted:
		return "cairn system and encrypted data"
	case d.Encrypted:
		return "encrypted cairn data"
	case d.Role == System:
		return "cairn system and data"
	case d.Role == Volume:
		return "cairn data"
	case len(parts) > 0:
		return "partitions: " + strings.Join(parts, ", ")
	case d.Table.Sectors > 0:
		return "an empty partition table"
	}
	return cmp.Or(whole, "unknown data")
}

// Code returns the erase code of a surveyed disk, or "" if the disk is unreadable. The code depends
// on the disk, on its content, and on the ID of the machine's system disk. A code that is kept or
// copied therefore never erases a disk a second time, nor a disk of another machine.
func (d Disk) Code(system gpt.GUID) string {
	if d.fingerprint == nil {
		return ""
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%x %q %q %d %x", system[:], d.Model, d.Serial, d.Size, d.fingerprint))
	return fmt.Sprintf("%x-%x-%x", sum[:2], sum[2:4], sum[4:6])
}
