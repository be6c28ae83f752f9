// Package specimen builds small Debian packages, kernel modules and EFI executables for tests. No
// shipped code imports it. It panics on any error.
package specimen

import (
	"archive/tar"
	"bytes"
	"debug/elf"
	"debug/pe"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ulikunitz/xz"
)

// Package builds a Debian package as dpkg-deb does. An odd-length control member precedes the data,
// to exercise padding. A file whose content is "-> TARGET" becomes a symbolic link.
func Package(files map[string]string) []byte {
	var data bytes.Buffer
	compressed, err := xz.NewWriter(&data)
	must(err)
	w := tar.NewWriter(compressed)
	must(w.WriteHeader(&tar.Header{Name: "./boot/", Typeflag: tar.TypeDir, Mode: 0o755}))
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if target, ok := strings.CutPrefix(files[name], "-> "); ok {
			must(w.WriteHeader(&tar.Header{Name: "./" + name, Typeflag: tar.TypeSymlink, Linkname: target}))
			continue
		}
		must(w.WriteHeader(&tar.Header{Name: "./" + name, Size: int64(len(files[name])), Mode: 0o644}))
		_, err := w.Write([]byte(files[name]))
		must(err)
	}
	must(w.Close())
	must(compressed.Close())
	var b bytes.Buffer
	b.WriteString("!<arch>\n")
	for _, m := range []struct{ name, body string }{{"debian-binary", "2.0\n"}, {"control.tar.xz", "odd"}, {"data.tar.xz", data.String()}} {
		fmt.Fprintf(&b, "%-16s%-12d%-6d%-6d%-8s%-10d`\n%s", m.name, 0, 0, 0, "100644", len(m.body), m.body)
		if len(m.body)%2 == 1 {
			b.WriteByte('\n')
		}
	}
	return b.Bytes()
}

// CompressedModule is Module, compressed as in Debian's packages.
func CompressedModule(fields ...string) []byte {
	var b bytes.Buffer
	w, err := xz.WriterConfig{DictCap: 1 << 20}.NewWriter(&b)
	must(err)
	_, err = w.Write(Module(fields...))
	must(err)
	must(w.Close())
	return b.Bytes()
}

// Module builds a kernel module that has only a .modinfo section.
func Module(fields ...string) []byte {
	modinfo := strings.Join(fields, "\x00") + "\x00"
	names := "\x00.modinfo\x00.shstrtab\x00"
	const headerBytes, sectionBytes = 64, 64
	at := uint64(headerBytes + 3*sectionBytes)
	var b bytes.Buffer
	for _, part := range []any{
		elf.Header64{
			Ident: [16]byte{0x7f, 'E', 'L', 'F', byte(elf.ELFCLASS64), byte(elf.ELFDATA2LSB), byte(elf.EV_CURRENT)},
			Type:  uint16(elf.ET_REL), Machine: uint16(elf.EM_X86_64), Version: uint32(elf.EV_CURRENT),
			Shoff: headerBytes, Ehsize: headerBytes, Shentsize: sectionBytes, Shnum: 3, Shstrndx: 2,
		},
		elf.Section64{},
		elf.Section64{Name: 1, Type: uint32(elf.SHT_PROGBITS), Off: at, Size: uint64(len(modinfo))},
		elf.Section64{Name: 10, Type: uint32(elf.SHT_STRTAB), Off: at + uint64(len(modinfo)), Size: uint64(len(names))},
		[]byte(modinfo), []byte(names),
	} {
		must(binary.Write(&b, binary.LittleEndian, part))
	}
	return b.Bytes()
}

// Stub builds an EFI executable that resembles Debian's systemd stub for x86-64: two sections,
// followed by a symbol table.
func Stub(change func(*pe.FileHeader, *pe.OptionalHeader64)) []byte {
	dos := make([]byte, 64)
	copy(dos, "MZ")
	dos[0x3c] = 64 // offset of the PE header
	coff := pe.FileHeader{Machine: pe.IMAGE_FILE_MACHINE_AMD64, NumberOfSections: 2, PointerToSymbolTable: 0xa00, NumberOfSymbols: 1, SizeOfOptionalHeader: 240}
	optional := pe.OptionalHeader64{
		Magic: 0x20b, SizeOfInitializedData: 0x400, SectionAlignment: 0x200, FileAlignment: 0x200,
		SizeOfImage: 0x5000, SizeOfHeaders: 0x400, NumberOfRvaAndSizes: 16,
	}
	if change != nil {
		change(&coff, &optional)
	}
	var b bytes.Buffer
	for _, part := range []any{
		dos, []byte("PE\x00\x00"), coff, optional,
		pe.SectionHeader32{Name: [8]byte{'.', 't', 'e', 'x', 't'}, VirtualSize: 0x1f0, VirtualAddress: 0x1000, SizeOfRawData: 0x200, PointerToRawData: 0x400},
		pe.SectionHeader32{Name: [8]byte{'.', 'd', 'a', 't', 'a'}, VirtualSize: 0x5123, VirtualAddress: 0x2000, SizeOfRawData: 0x400, PointerToRawData: 0x600},
	} {
		must(binary.Write(&b, binary.LittleEndian, part))
	}
	b.Write(make([]byte, 0x400-b.Len()))
	b.Write(bytes.Repeat([]byte("t"), 0x200))
	b.Write(bytes.Repeat([]byte("d"), 0x400))
	b.WriteString("symbols, 18 bytes\x00" + "\x04\x00\x00\x00")
	return b.Bytes()
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
