package partition

import (
	"encoding/binary"
	"hash/crc32"
)

// ValidSnapshot reports whether b is an intact producer snapshot, without loading it.
func ValidSnapshot(b []byte) bool {
	return len(b) >= snapshotHeaderSize && binary.BigEndian.Uint16(b) == snapshotVersion &&
		binary.BigEndian.Uint32(b[2:]) == crc32.Checksum(b[6:], crc32.MakeTable(crc32.Castagnoli))
}
