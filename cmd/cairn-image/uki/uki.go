// Package uki writes a unified kernel image: one EFI program that holds a kernel, its command line
// and its initramfs. systemd's stub is the program, and the rest are sections that it finds by name
// (systemd-stub(7)).
//
// objcopy can do this too, but only for the machine it was built for, and at addresses that the
// caller has to guess. The package works on bytes alone, and the same input gives the same output.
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

// Section is a part of the image. The stub knows .osrel, .cmdline, .linux and .initrd.
type Section struct {
	Name string // at most 8 bytes
	Body []byte // borrowed until Build returns
}

// Places in a PE file, from Microsoft's "PE Format". Those of the optional header are the same for
// 32 and 64 bits, except where the list of data directories begins.
const (
	signatureAt      = 0x3c // in the file: where the PE signature is
	coffHeaderBytes  = 20
	symbolsAt        = 8 // in the COFF header: place and number of symbols
	initializedAt    = 8 // from here on in the optional header
	sizeOfImageAt    = 56
	checksumAt       = 64
	directoriesAt32  = 96
	directoriesAt64  = 112
	certificates     = 4 // the number of the data directory with signatures
	directoryBytes   = 8
	sectionBytes     = 40
	pageBytes        = 4096
	readOnlyContents = pe.IMAGE_SCN_CNT_INITIALIZED_DATA | pe.IMAGE_SCN_MEM_READ
)

// layout is what Build needs to know of the stub.
type layout struct {
	coffAt, optionalAt, tableEnd int
	sections                     int
	sectionAlignment, alignment  uint64 // in memory and in the file
	headersEnd                   uint64 // where the first section's contents begin
	memoryEnd, fileEnd           uint64
	initialized                  uint64
}

// Build gives the stub with the sections after its own. Each has an address of its own, computed
// from what comes before it, however large that is.
func Build(stub []byte, sections []Section) ([]byte, error) {
	l, err := readLayout(stub)
	if err != nil {
		return nil, fmt.Errorf("read the EFI stub: %w", err)
	}
	if end := l.tableEnd + len(sections)*sectionBytes; uint64(end) > l.headersEnd {
		return nil, fmt.Errorf("the EFI stub's headers have no space for %d more sections: they would end at %d, but the contents begin at %d", len(sections), end, l.headersEnd)
	}
	out := pad(slices.Clone(stub[:l.fileEnd]), l.alignment) // without the symbols after it, which nothing needs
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
		put(header, 8, uint64(len(s.Body))) // the stub takes this for the length of the contents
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

func readLayout(stub []byte) (*layout, error) {
	file, err := pe.NewFile(bytes.NewReader(stub))
	if err != nil {
		return nil, err
	}
	if !bytes.HasPrefix(stub, []byte("MZ")) { // an object file, which the package reads too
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
	// Debian's x86-64 stub is aligned to 512 bytes. Firmware that protects memory wants whole pages.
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

// checksum is the one of PE files: the sum of all 16-bit words, with each carry added again, and the
// length of the file. Its own field counts as zero.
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

// pad adds zeros up to the next multiple of a power of 2.
func pad(b []byte, alignment uint64) []byte {
	return append(b, make([]byte, up(uint64(len(b)), alignment)-uint64(len(b)))...)
}

// up is the next multiple of a power of 2.
func up(n, alignment uint64) uint64 { return (n + alignment - 1) &^ (alignment - 1) }

func powerOf2(n uint64) bool { return n > 0 && n&(n-1) == 0 }
