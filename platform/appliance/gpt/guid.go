package gpt

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strings"
)

// GUID identifies a disk, a partition or a partition type. It is in on-disk byte order: the first
// three groups are little-endian.
type GUID [16]byte

// Partition types.
var (
	TypeEFI   = MustGUID("C12A7328-F81F-11D2-BA4B-00A0C93EC93B") // the EFI system partition
	TypeLinux = MustGUID("0FC63DAF-8483-4772-8E79-3D69D8477DE4")
	// TypeBasicData is the type of the FAT partitions that desktops mount.
	TypeBasicData = MustGUID("EBD0A0A2-B9E5-4433-87C0-68B6B72699C7")
)

// ImageID returns an ID that is the same in every image: 0 is the disk's, and others are partitions'.
func ImageID(n byte) GUID {
	id := MustGUID("6361726E-0000-4000-8000-000000000000")
	id[15] = n
	return id
}

// OfImage reports whether g is an ImageID, and so not unique.
func (g GUID) OfImage() bool { return g == ImageID(g[15]) }

// MustGUID parses a GUID in its usual text form. It panics on invalid input, so use it only for
// constants.
func MustGUID(s string) GUID {
	b, err := hex.DecodeString(strings.ReplaceAll(s, "-", ""))
	if err != nil || len(b) != 16 || len(s) != 36 {
		panic(fmt.Sprintf("%q is not a GUID", s))
	}
	return swap(GUID(b))
}

func (g GUID) String() string {
	b := swap(g)
	return strings.ToUpper(fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:]))
}

// swap reverses the byte order of the first three groups.
func swap(g GUID) GUID {
	le, be := binary.LittleEndian, binary.BigEndian
	be.PutUint32(g[:], le.Uint32(g[:]))
	be.PutUint16(g[4:], le.Uint16(g[4:]))
	be.PutUint16(g[6:], le.Uint16(g[6:]))
	return g
}
