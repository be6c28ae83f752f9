package ext4

import (
	"bytes"
	"errors"
	"math/bits"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

var mine = Identity{UUID: [16]byte{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}, HashSeed: [16]byte{16, 15, 14}}

// written is a file with the empty file system on top of old content.
func written(t *testing.T) *os.File {
	t.Helper()
	f, err := os.Create(filepath.Join(t.TempDir(), "data"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	if _, err := f.Write(bytes.Repeat([]byte{0xA5}, Size)); err != nil {
		t.Fatal(err)
	}
	if err := Write(f); err != nil {
		t.Fatal(err)
	}
	return f
}

// run runs a program of e2fsprogs, or skips the rest of the test where it is missing.
func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		t.Skipf("%s is not installed: only our own reader judged", name)
	}
	out, err := exec.Command(path, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return string(out)
}

// Old content must not show through: not in the journal, the descriptors set aside or the inodes.
func TestAllBlocksInUseAreWritten(t *testing.T) {
	f := written(t)
	blocks, err := decompress()
	if err != nil {
		t.Fatal(err)
	}
	n := used(blocks)
	if n < 16<<20/blockSize {
		t.Fatalf("%d blocks in use: the journal alone has more", n)
	}
	const bitmap = 513 // its block, see dumpe2fs
	set := 0
	for i, b := range blocks[bitmap][:Size/blockSize/8] {
		set += bits.OnesCount8(b)
		if b != 0 && int64(i*8) >= n {
			t.Errorf("a block beyond the first %d is in use", n)
		}
	}
	if int64(set) != n {
		t.Errorf("the bitmap has %d blocks in use, the superblock %d", set, n)
	}
	got := make([]byte, blockSize)
	for i := range n {
		if _, err := f.ReadAt(got, i*blockSize); err != nil {
			t.Fatal(err)
		}
		want := blocks[i]
		if want == nil {
			want = make([]byte, blockSize)
		}
		if !bytes.Equal(got, want) {
			t.Fatalf("block %d is not as mke2fs made it", i)
		}
	}
}

func TestEachMachineHasItsOwnIdentity(t *testing.T) {
	f := written(t)
	if fresh, err := Fresh(f); !fresh || err != nil {
		t.Fatalf("just written: fresh %v, %v", fresh, err)
	}
	if err := SetIdentity(f, mine); err != nil {
		t.Fatal(err)
	}
	if fresh, err := Fresh(f); fresh || err != nil {
		t.Errorf("with its own identity: fresh %v, %v", fresh, err)
	}
	run(t, "e2fsck", "-fn", f.Name())
	out := run(t, "dumpe2fs", "-h", f.Name())
	for _, want := range []string{"01020304-0506-0708-090a-0b0c0d0e0f10", "100f0e00-0000-0000-0000-000000000000"} {
		if !strings.Contains(out, want) {
			t.Errorf("dumpe2fs does not show %s:\n%s", want, out)
		}
	}
}

func TestTheFileSystemGrows(t *testing.T) {
	for _, size := range []string{"3G", "1T"} {
		f := written(t)
		if err := SetIdentity(f, mine); err != nil {
			t.Fatal(err)
		}
		run(t, "e2fsck", "-fn", f.Name())
		run(t, "resize2fs", f.Name(), size)
		run(t, "e2fsck", "-fn", f.Name())
	}
}

// The kernel changes all descriptor blocks set aside in one transaction, with a few others
// (ext4_flex_group_add in fs/ext4/resize.c). A transaction has at most a quarter of the journal.
func TestTheJournalHasSpaceToGrow(t *testing.T) {
	blocks, err := decompress()
	if err != nil {
		t.Fatal(err)
	}
	const reservedAt, journal, others = 0xCE, 16 << 20 / blockSize, 16
	reserved := int(blocks[0][superAt+reservedAt]) | int(blocks[0][superAt+reservedAt+1])<<8
	if reserved < 256 || reserved+others > journal/4 {
		t.Errorf("%d descriptor blocks are set aside, and %d fit into a transaction", reserved, journal/4-others)
	}
}

func TestSetIdentityRefuses(t *testing.T) {
	f := written(t)
	if _, err := f.WriteAt([]byte{0xFF}, superAt+uuidAt); err != nil {
		t.Fatal(err)
	}
	if err := SetIdentity(f, mine); err == nil || !strings.Contains(err.Error(), "corrupt") {
		t.Errorf("a damaged superblock: %v", err)
	}
	if _, err := f.WriteAt(make([]byte, superSize), superAt); err != nil {
		t.Fatal(err)
	}
	if err := SetIdentity(f, mine); err == nil || !strings.Contains(err.Error(), "not an ext4") {
		t.Errorf("zeros: %v", err)
	}

	f = written(t)
	super, err := readSuper(f)
	if err != nil {
		t.Fatal(err)
	}
	super[mountsAt] = 1
	sum := checksum(super)
	super[checksumAt], super[checksumAt+1], super[checksumAt+2], super[checksumAt+3] = byte(sum), byte(sum>>8), byte(sum>>16), byte(sum>>24)
	if _, err := f.WriteAt(super, superAt); err != nil {
		t.Fatal(err)
	}
	if err := SetIdentity(f, mine); !errors.Is(err, ErrUsed) {
		t.Errorf("mounted once: %v, want ErrUsed", err)
	}
}
