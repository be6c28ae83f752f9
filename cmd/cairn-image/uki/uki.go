// Package uki builds a unified kernel image: a single EFI executable that contains a kernel, its
// command line and its initramfs. The executable is systemd's stub, and the other parts are
// sections that the stub finds by name (systemd-stub(7)).
//
// objcopy can do this too, but only for the architecture that it was built for, and the caller has
// to guess the addresses. This package works only on byte slices, and its output is reproducible.
package uki

import (
	"bytes"
	"debug/pe"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
)

// Section is a section of the image. The stub recognizes .osrel, .cmdline, .linux and .initrd.
type Section struct {
	Name string // at most 8 bytes
	Body []byte // borrowed until Build returns
}

// Offsets and sizes in a PE file, from Microsoft's "PE Format". Offsets in the optional header are
// the same for 32 and 64 bits, except for the start of the data directories.
const (
	signatureAt      = 0x3c // in the file: the pointer to the PE signature
	coffHeaderBytes  = 20
	symbolsAt        = 8 // in the COFF header: position and size of the symbol table
	initializedAt    = 8 // this and the following offsets are in the optional header
	sizeOfImageAt    = 56
	checksumAt       = 64
	directoriesAt32  = 96
	directoriesAt64  = 112
	certificates     = 4 // index of the data directory for signatures
	directoryBytes   = 8
	sectionBytes     = 40
	pageBytes        = 4096
	readOnlyContents = pe.IMAGE_SCN_CNT_INITIALIZED_DATA | pe.IMAGE_SCN_MEM_READ
)

// layout is the information about the stub that Build needs.
type layout struct {
	coffAt, optionalAt, tableEnd int
	sections                     int
	sectionAlignment, alignment  uint64 // section alignment in memory, and in the file
	headersEnd                   uint64 // where the first section's contents begin
	memoryEnd, fileEnd           uint64
	initialized                  uint64
}

// Build returns a copy of the stub with the given sections appended. Each section's address is
// computed from the end of the previous section, so sections of any size never overlap.
func Build(stub []byte, sections []Section) ([]byte, error) {
	l, err := readLayout(stub)
	if err != nil {
		return nil, fmt.Errorf("read the EFI stub: %w", err)
	}
	if end := l.tableEnd + len(sections)*sectionBytes; uint64(end) > l.headersEnd {
		return nil, fmt.Errorf("the EFI stub's headers have no space for %d more sections: they would end at %d, but the contents begin at %d", len(sections), end, l.headersEnd)
	}
	// drop the trailing symbol table, which is not needed
	out := pad(slices.Clone(stub[:l.fileEnd]), l.alignment)
	table := l.tableEnd
	address := l.memoryEnd
	for _, s := range sections {
		if len(s.Name) > 8 || len(s.Body) == 0 {
			return nil, fmt.Errorf("section %q of %d bytes: want a name of at most 8 bytes and a non-empty body", s.Name, len(s.Body))
		}
		address = up(address, l.sectionAlignment)
		size := up(uint64(len(s.Body)), l.alignment)
		if address+size > math.MaxInt32 || uint64(len(out))+size > math.MaxInt32 {
			return nil, fmt.Errorf("section %s of %d bytes makes the EFI file larger than 2 GiB", s.Name, len(s.Body))
		}
		header := out[table : table+sectionBytes]
		clear(header)
		copy(header, s.Name)
		put(header, 8, uint64(len(s.Body))) // the stub reads this field as the length of the contents
		put(header, 12, address)
		put(header, 16, size)
		put(header, 20, uint64(len(out)))
		put(header, 36, readOnlyContents)
		out = pad(append(out, s.Body...), l.alignment)
		table += sectionBytes
		address += uint64(len(s.Body))
		l.initialized += size
	}
	binary.LittleEndian.PutUint16(out[l.coffAt+2:], uint16(l.sections+len(sections)))
	put(out, l.coffAt+symbolsAt, 0)
	put(out, l.coffAt+symbolsAt+4, 0)
	put(out, l.optionalAt+initializedAt, l.initialized)
	put(out, l.optionalAt+sizeOfImageAt, up(address, l.sectionAlignment))
	put(out, l.optionalAt+checksumAt, 0)
	put(out, l.optionalAt+checksumAt, uint64(checksum(out)))
	return out, nil
}

// IgnoreRelease returns a copy of the stub that ignores the section .osrel, which saves as much
// memory during the boot as the initramfs is large.
//
// Since systemd 257, the stub passes .osrel to the kernel in a second archive, and copies both
// archives into one buffer (src/boot/stub.c, combine_initrds). No option disables that, and the
// section must stay: the boot loader, which updates do not replace, skips an image without it. So
// this function changes one byte of the name that the stub looks for. A Secure Boot signature is
// added later, and covers both the stub and the section.
//
// A stub that does not contain the name exactly once is returned unchanged.
func IgnoreRelease(stub []byte) []byte {
	name, out := []byte(".osrel\x00"), slices.Clone(stub)
	if bytes.Count(out, name) == 1 {
		out[bytes.Index(out, name)] = '_'
	}
	return out
}

func readLayout(stub []byte) (*layout, error) {
	file, err := pe.NewFile(bytes.NewReader(stub))
	if err != nil {
		return nil, err
	}
	if !bytes.HasPrefix(stub, []byte("MZ")) { // debug/pe also accepts object files
		return nil, errors.New("not a PE executable")
	}
	l := &layout{sections: len(file.Sections), headersEnd: uint64(len(stub))}
	l.coffAt = int(binary.LittleEndian.Uint32(stub[signatureAt:])) + 4
	l.optionalAt = l.coffAt + coffHeaderBytes
	l.tableEnd = l.optionalAt + int(file.SizeOfOptionalHeader) + l.sections*sectionBytes
	directories := directoriesAt64
	switch h := file.OptionalHeader.(type) {
	case *pe.OptionalHeader64:
		l.sectionAlignment, l.alignment = uint64(h.SectionAlignment), uint64(h.FileAlignment)
		l.memoryEnd, l.initialized = uint64(h.SizeOfImage), uint64(h.SizeOfInitializedData)
	case *pe.OptionalHeader32:
		directories = directoriesAt32
		l.sectionAlignment, l.alignment = uint64(h.SectionAlignment), uint64(h.FileAlignment)
		l.memoryEnd, l.initialized = uint64(h.SizeOfImage), uint64(h.SizeOfInitializedData)
	default:
		return nil, errors.New("not a PE executable")
	}
	if !powerOf2(l.sectionAlignment) || !powerOf2(l.alignment) {
		return nil, fmt.Errorf("sections are aligned to %d bytes in memory and %d in the file, want powers of 2", l.sectionAlignment, l.alignment)
	}
	// Debian's x86-64 stub is aligned to 512 bytes, but firmware with memory protection requires
	// whole pages.
	l.sectionAlignment = max(l.sectionAlignment, pageBytes)
	if at := l.optionalAt + directories + certificates*directoryBytes; at+directoryBytes <= l.tableEnd && binary.LittleEndian.Uint64(stub[at:]) != 0 {
		return nil, fmt.Errorf("the stub is signed, and adding sections would invalidate the signature: sign the finished image instead")
	}
	for _, s := range file.Sections {
		l.memoryEnd = max(l.memoryEnd, uint64(s.VirtualAddress)+uint64(s.VirtualSize))
		l.fileEnd = max(l.fileEnd, uint64(s.Offset)+uint64(s.Size))
		if s.Size > 0 {
			l.headersEnd = min(l.headersEnd, uint64(s.Offset))
		}
	}
	if l.fileEnd > uint64(len(stub)) {
		return nil, fmt.Errorf("the file has %d bytes, but its sections end at %d", len(stub), l.fileEnd)
	}
	return l, nil
}

// checksum computes the PE checksum: the sum of all 16-bit words with end-around carry, plus the
// length of the file. The checksum field itself must be zero.
func checksum(file []byte) uint32 {
	var sum uint32
	for i := 0; i+1 < len(file); i += 2 {
		sum += uint32(binary.LittleEndian.Uint16(file[i:]))
		sum = sum&0xffff + sum>>16
	}
	if len(file)%2 == 1 {
		sum += uint32(file[len(file)-1])
		sum = sum&0xffff + sum>>16
	}
	return sum + uint32(len(file))
}

func put(b []byte, at int, value uint64) { binary.LittleEndian.PutUint32(b[at:], uint32(value)) }

// pad appends zeros up to the next multiple of alignment, which is a power of 2.
func pad(b []byte, alignment uint64) []byte {
	return append(b, make([]byte, up(uint64(len(b)), alignment)-uint64(len(b)))...)
}

// up rounds n up to a multiple of alignment, which is a power of 2.
func up(n, alignment uint64) uint64 { return (n + alignment - 1) &^ (alignment - 1) }

func powerOf2(n uint64) bool { return n > 0 && n&(n-1) == 0 }
