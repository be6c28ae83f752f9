package gpt

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"reflect"
	"testing"
)

func TestLargeBlocks(t *testing.T) {
	const size = 16 << 20
	f, err := os.Create(filepath.Join(t.TempDir(), "disk"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	want, _ := Table{LargeBlocks: true, Partitions: []Partition{{Type: TypeLinux, Name: "data", First: 2048}}}.Grow(size/SectorSize, 8)
	if err := want.Write(f); err != nil {
		t.Fatal(err)
	}
	// Block numbers in the primary header and the first entry: this header, the backup, the first and
	// last usable, the entries, and the partition's first and last.
	for at, block := range map[int64]uint64{4096 + 24: 1, 4096 + 32: 4095, 4096 + 40: 6, 4096 + 48: 4090, 4096 + 72: 2, 8192 + 32: 256, 8192 + 40: 4090} {
		b := make([]byte, 8)
		if _, err := f.ReadAt(b, at); err != nil || binary.LittleEndian.Uint64(b) != block {
			t.Errorf("byte %d has %x, %v; want block %d", at, b, err, block)
		}
	}
	for _, want.Damaged = range []bool{false, true} {
		if got, err := Read(f, size/SectorSize); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
		if _, err := f.WriteAt([]byte("torn"), 4096); err != nil {
			t.Fatal(err)
		}
	}
}
