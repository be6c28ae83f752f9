package flash

import (
	"bytes"
	"encoding/binary"
	"strings"
)

// This file parses the structures that Windows returns about disks. It has no build constraint, so
// that its tests run on every system. The offsets are from winioctl.h.

// storageDescriptor reads a STORAGE_DEVICE_DESCRIPTOR.
func storageDescriptor(b []byte) (model string, removable bool) {
	const busUSB, busSD, busMMC = 7, 12, 13
	if len(b) < 32 {
		return "", false
	}
	le := binary.LittleEndian
	var words []string
	for _, at := range []int{12, 16} { // offsets of the vendor and product names, or 0
		if name := int(le.Uint32(b[at:])); name > 0 && name < len(b) {
			text, _, _ := bytes.Cut(b[name:], []byte{0})
			words = append(words, strings.TrimSpace(string(text)))
		}
	}
	bus := le.Uint32(b[28:])
	return strings.TrimSpace(strings.Join(words, " ")), b[10] != 0 || bus == busUSB || bus == busSD || bus == busMMC
}

// diskGeometry reads a DISK_GEOMETRY_EX.
func diskGeometry(b []byte) (size, sectorSize int64) {
	if len(b) < 32 {
		return 0, 0
	}
	return int64(binary.LittleEndian.Uint64(b[24:])), int64(binary.LittleEndian.Uint32(b[20:]))
}

// diskExtents parses a VOLUME_DISK_EXTENTS and returns the numbers of the disks that hold the
// volume.
func diskExtents(b []byte) []uint32 {
	const extentSize = 24
	var disks []uint32
	if len(b) < 8 {
		return nil
	}
	count := binary.LittleEndian.Uint32(b)
	for b = b[8:]; count > 0 && len(b) >= extentSize; b, count = b[extentSize:], count-1 {
		disks = append(disks, binary.LittleEndian.Uint32(b))
	}
	return disks
}
