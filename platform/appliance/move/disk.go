package move

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"strings"

	"cairn/platform/appliance/gpt"
	"cairn/platform/appliance/status"
	"cairn/platform/appliance/vault"
)

// Names of the partitions that only a move creates.
const (
	stagedName = "cairn-staged"
	volumeName = "cairn-volume" // not gpt.DataName, by which every version finds its boot disk
)

// installedAttribute marks the data partition of a system that a move has installed. Bits 48 to 63
// belong to the partition type.
const installedAttribute = 1 << 48

const (
	mebibyte = 1 << 20
	grain    = 4 * mebibyte // alignment of partitions

	superblockAt = 1024
	forwardMagic = "cairnFWD"
	claimMagic   = "cairnCLM" // at byte 0, followed by an Order's ID; by zeros after Erase
)

// Role is what a disk is to cairn.
type Role int

// The roles.
const (
	Foreign Role = iota // or blank
	System              // has the partitions of an image
	Volume              // a data disk
	Staged              // the target of a move that is not activated
)

// Disk is one of the machine's disks.
type Disk struct {
	Name, Model, Serial string // printable ASCII
	Bus                 string // usb, nvme, mmc, …
	Size                int64  // bytes
	BlockSize           int64
	Removable, ReadOnly bool

	// Inspect sets these.
	Role    Role
	Table   gpt.Table
	Number  int      // of the data partition, from 1; 0 on a foreign disk
	ID      gpt.GUID // of the data partition; zero if it has no valid content
	Forward *Forward // nil unless the data partition holds a record instead of a file system
	claim   gpt.GUID
	// Encrypted is set if the data partition has a LUKS2 header, whose UUID is then the ID.
	Encrypted bool

	// Survey sets these.
	Blank       bool
	Holds       string
	unused      bool   // the file system is as flashed, so its ID is not final
	fingerprint []byte // nil if the disk is unreadable
}

// String describes the disk without its device name, which can change.
func (d Disk) String() string {
	text := cmp.Or(d.Model, strings.TrimSpace(d.Bus+" disk")) + " (" + status.FormatBytes(d.Size)
	if d.Serial != "" {
		text += ", serial number " + d.Serial
	}
	return text + ")"
}

// Partition returns the data partition of a disk that is not foreign.
func (d Disk) Partition() gpt.Partition { return d.Table.Partitions[d.Number-1] }

// Forward says that the content of a data partition has moved.
type Forward struct {
	Installed bool     // the system has moved too, so this disk must not start a node
	Self, To  gpt.GUID // IDs of this data partition and of the new one
	Disk      string   // describes the new disk, for messages
}

func (f Forward) encode() []byte {
	b := make([]byte, gpt.SectorSize)
	copy(b, forwardMagic)
	if f.Installed {
		b[8] = 1
	}
	copy(b[16:], f.Self[:])
	copy(b[32:], f.To[:])
	copy(b[64:508], f.Disk)
	binary.BigEndian.PutUint32(b[508:], crc32.ChecksumIEEE(b[:508]))
	return b
}

// decodeForward returns nil unless b begins with a record.
func decodeForward(b []byte) *Forward {
	if string(b[:8]) != forwardMagic || binary.BigEndian.Uint32(b[508:]) != crc32.ChecksumIEEE(b[:508]) {
		return nil
	}
	return &Forward{Installed: b[8] == 1, Self: gpt.GUID(b[16:32]), To: gpt.GUID(b[32:48]), Disk: Printable(string(bytes.TrimRight(b[64:508], "\x00")))}
}

// Inspect reads what cairn has written to the disk. After an error the disk counts as foreign.
func (d *Disk) Inspect(r io.ReaderAt) error {
	d.Role, d.Table, d.Number, d.ID, d.Forward, d.claim = Foreign, gpt.Table{}, 0, gpt.GUID{}, nil, gpt.GUID{}
	d.Encrypted = false
	sector := make([]byte, gpt.SectorSize)
	if _, err := r.ReadAt(sector, 0); err != nil {
		return fmt.Errorf("read %s: %w", d.Name, err)
	}
	if string(sector[:8]) == claimMagic {
		d.claim = gpt.GUID(sector[8:24])
		return nil // any table is a remnant
	}
	var err error
	if d.Table, err = gpt.Read(r, d.Size/gpt.SectorSize); err != nil {
		return nil //nolint:nilerr // cairn has not written this table; Survey lists any partitions
	}
	roles := map[string]Role{gpt.DataName: System, volumeName: Volume, stagedName: Staged}
	i := slices.IndexFunc(d.Table.Partitions, func(p gpt.Partition) bool { return roles[p.Name] != Foreign })
	if i < 0 {
		return nil
	}
	p := d.Table.Partitions[i]
	start := make([]byte, superblockAt+gpt.SectorSize)
	if _, err := r.ReadAt(start, p.Offset()); err != nil {
		return fmt.Errorf("read %s: %w", d.Name, err)
	}
	d.Role, d.Number = roles[p.Name], i+1
	superblock := start[superblockAt:]
	if d.Forward = cmp.Or(decodeForward(superblock), decodeForward(start)); d.Forward != nil {
		d.ID = d.Forward.Self
	} else if string(superblock[0x38:0x3a]) == extMagic {
		d.ID = gpt.GUID(superblock[0x68:0x78])
	} else if state, id, err := vault.Probe(io.NewSectionReader(r, p.Offset(), p.Size())); err == nil {
		d.ID, d.Encrypted = id, state == vault.Encrypted
	}
	return nil
}

// Printable returns a disk's own text as trimmed ASCII without control characters.
func Printable(text string) string {
	return strings.Join(strings.Fields(strings.Map(func(r rune) rune {
		switch {
		case r < ' ' || r == 0x7f:
			return ' '
		case r > '~':
			return '?'
		}
		return r
	}, text)), " ")
}

// Named returns the disk with a device name.
func Named(all []Disk, name string) (Disk, error) {
	if found := filter(all, func(d Disk) bool { return d.Name == name }); len(found) > 0 {
		return found[0], nil
	}
	return Disk{}, fmt.Errorf("%w: %s", ErrMissing, name)
}

func filter(all []Disk, keep func(Disk) bool) []Disk {
	return slices.DeleteFunc(slices.Clone(all), func(d Disk) bool { return !keep(d) })
}

func names(disks []Disk) string {
	var all []string
	for _, d := range disks {
		all = append(all, d.Name)
	}
	return strings.Join(all, " and ")
}
