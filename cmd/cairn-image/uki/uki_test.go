package uki

import (
	"bytes"
	"debug/pe"
	"encoding/binary"
	"math/rand/v2"
	"strings"
	"testing"

	"cairn/cmd/cairn-image/specimen"
)

// Whatever the sizes are, firmware and the stub find each section whole, at an address of its own.
func TestSectionsLieApart(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		var sections []Section
		for _, name := range []string{".osrel", ".cmdline", ".linux", ".initrd"} {
			body := make([]byte, 1+random.IntN(3*pageBytes))
			for i := range body {
				body[i] = byte(random.Uint32())
			}
			sections = append(sections, Section{name, body})
		}
		image, err := Build(specimen.Stub(nil), sections)
		if err != nil {
			t.Fatal(err)
		}
		file, err := pe.NewFile(bytes.NewReader(image))
		if err != nil {
			t.Fatal(err)
		}
		if len(file.Sections) != 6 || file.Section(".text").Offset != 0x400 || image[0x400] != 't' {
			t.Fatalf("the stub's own sections changed: %v", file.Sections)
		}
		end := uint32(0x2000 + 0x5123) // of .data, which is longer in memory than SizeOfImage says
		for i, s := range file.Sections[2:] {
			want := sections[i]
			if s.Name != want.Name || int(s.VirtualSize) != len(want.Body) || !bytes.Equal(image[s.Offset:][:s.VirtualSize], want.Body) {
				t.Fatalf("section %d is %+v, want %s with %d bytes", i, s.SectionHeader, want.Name, len(want.Body))
			}
			if s.VirtualAddress < end || s.VirtualAddress%pageBytes != 0 || s.Offset%0x200 != 0 || s.Size%0x200 != 0 {
				t.Fatalf("%+v overlaps what ends at %#x, or is not aligned", s.SectionHeader, end)
			}
			end = s.VirtualAddress + s.VirtualSize
		}
		header := file.OptionalHeader.(*pe.OptionalHeader64)
		if header.SizeOfImage < end || header.SizeOfImage%pageBytes != 0 {
			t.Fatalf("the image has %#x bytes in memory, and sections end at %#x", header.SizeOfImage, end)
		}
		checkSum(t, image, header.CheckSum)
	}
}

// checkSum adds as the rule is written: all words first, then the carries.
func checkSum(t *testing.T, image []byte, got uint32) {
	t.Helper()
	at := bytes.Index(image, binary.LittleEndian.AppendUint32(nil, got))
	if want := 64 + 4 + coffHeaderBytes + checksumAt; at != want {
		t.Fatalf("the checksum %#x is at %d, want %d", got, at, want)
	}
	var sum uint64
	for i := 0; i < len(image); i += 2 {
		if i != at && i != at+2 {
			sum += uint64(image[i]) | uint64(image[i+1])<<8
		}
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	if want := uint32(sum) + uint32(len(image)); got != want {
		t.Fatalf("checksum %#x, want %#x", got, want)
	}
}

func TestBuildRefuses(t *testing.T) {
	one := []Section{{".linux", []byte("kernel")}}
	many := make([]Section, 17)
	for i := range many {
		many[i] = one[0]
	}
	good := specimen.Stub(nil)
	stripped := specimen.Stub(func(h *pe.FileHeader, _ *pe.OptionalHeader64) { h.PointerToSymbolTable, h.NumberOfSymbols = 0, 0 })
	for _, c := range []struct {
		want     string
		stub     []byte
		sections []Section
	}{
		{"no space for 17 more", good, many},
		{"at most 8 bytes", good, []Section{{".longname", []byte("x")}}},
		{"non-empty body", good, []Section{{".linux", nil}}},
		{"sections end at", stripped[:0x900], one},
		{"read the EFI stub", []byte("text"), one},
		{"not a PE executable", stripped[68:], one},
		{"powers of 2", specimen.Stub(func(_ *pe.FileHeader, h *pe.OptionalHeader64) { h.FileAlignment = 0 }), one},
		{"signed", specimen.Stub(func(_ *pe.FileHeader, h *pe.OptionalHeader64) {
			h.DataDirectory[4] = pe.DataDirectory{VirtualAddress: 0xa00, Size: 8}
		}), one},
	} {
		if _, err := Build(c.stub, c.sections); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("error %v, want one that says %q", err, c.want)
		}
	}
}

func TestIgnoreRelease(t *testing.T) {
	for stub, want := range map[string]string{
		".linux\x00.osrel\x00.initrd\x00": ".linux\x00_osrel\x00.initrd\x00",
		".osrel\x00.osrel\x00":            ".osrel\x00.osrel\x00",
		".osrelease\x00":                  ".osrelease\x00",
	} {
		if got := string(IgnoreRelease([]byte(stub))); got != want {
			t.Errorf("%q: got %q, want %q", stub, got, want)
		}
	}
}
