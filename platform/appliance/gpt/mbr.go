package gpt

import "encoding/binary"

const (
	mbrEntries    = 446
	mbrProtective = 0xEE
	mbrFAT32      = 0x0C // FAT32 with LBA addressing
)

// biosProgram is the 16-bit x86 program that a legacy BIOS loads from sector 0 to address 0x7C00.
// It shows biosMessage, which follows it, and waits for a key. UEFI firmware ignores it.
const biosProgram = "" +
	"\x31\xC0" + //     xor ax, ax
	"\x8E\xD8" + //     mov ds, ax
	"\xFC" + //         cld
	"\xBE\x1F\x7C" + // mov si, biosMessage
	"\xAC" + //         next: lodsb
	"\x84\xC0" + //     test al, al
	"\x74\x09" + //     jz done
	"\xB4\x0E" + //     mov ah, 0x0E
	"\xBB\x07\x00" + // mov bx, 7
	"\xCD\x10" + //     int 0x10: print the character in al
	"\xEB\xF2" + //     jmp next
	"\x31\xC0" + //     done: xor ax, ax
	"\xCD\x16" + //     int 0x16: wait for a key
	"\xCD\x18" + //     int 0x18: try the next boot device
	"\xF4" + //         halt: hlt
	"\xEB\xFD" //       jmp halt

const biosMessage = "\r\ncairn requires UEFI, but this machine has started in legacy BIOS mode.\r\n" +
	"In the firmware setup, select UEFI boot and disable CSM or Legacy boot.\r\n" +
	"In a virtual machine, select UEFI (OVMF) as the firmware.\r\n\r\n" +
	"Press a key to try the next boot device.\r\n\x00"

// mbr encodes sector 0, the protective MBR, which stops tools without GPT support from treating the
// disk as empty (UEFI specification, tables 5.3 and 5.4). Linux recognizes a GPT disk only if the
// protective entry starts at sector 1 (block/partitions/efi.c).
func (t Table) mbr() []byte {
	b := make([]byte, SectorSize)
	b[510], b[511] = 0x55, 0xAA
	if !t.Hybrid || len(t.Partitions) == 0 {
		copy(b, biosProgram+biosMessage)
		mbrEntry(b[mbrEntries:], mbrProtective, 1, t.Sectors-1)
		return b
	}
	first := t.Partitions[0]
	mbrEntry(b[mbrEntries:], mbrFAT32, first.First, first.Last-first.First+1)
	mbrEntry(b[mbrEntries+16:], mbrProtective, 1, first.First-1)
	return b
}

func mbrEntry(e []byte, kind byte, first, sectors int64) {
	copy(e[1:], []byte{0xFE, 0xFF, 0xFF}) // the CHS address that means "out of range"
	copy(e[5:], []byte{0xFE, 0xFF, 0xFF})
	if first == 1 {
		copy(e[1:], []byte{0x00, 0x02, 0x00}) // sector 1 as a CHS address
	}
	if kind == mbrProtective {
		copy(e[5:], []byte{0xFF, 0xFF, 0xFF})
	}
	e[4] = kind
	binary.LittleEndian.PutUint32(e[8:], uint32(first))
	binary.LittleEndian.PutUint32(e[12:], uint32(min(sectors, 0xFFFFFFFF)))
}
