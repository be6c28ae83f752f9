package gpt

import (
	"bytes"
	"testing"
)

func TestBIOSMessage(t *testing.T) {
	table := Table{Sectors: 1 << 20, Partitions: []Partition{{Type: TypeEFI, First: 2048, Last: 4095}}}
	const diskSignatureAt = 440
	sector := table.mbr()
	message, _, ended := bytes.Cut(sector[sector[6]:diskSignatureAt], []byte{0}) // the operand of mov si
	if !ended || string(message)+"\x00" != biosMessage {
		t.Errorf("the program prints %q", message)
	}
	table.Hybrid = true
	if code := table.mbr()[:mbrEntries]; !bytes.Equal(code, make([]byte, mbrEntries)) {
		t.Errorf("the MBR of a Raspberry Pi has x86 code: %x", code)
	}
}
