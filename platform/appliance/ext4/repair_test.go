package ext4

import (
	"bytes"
	"math/rand/v2"
	"os"
	"testing"
)

func superOf(t *testing.T, f *os.File) []byte {
	t.Helper()
	super := make([]byte, superSize)
	if _, err := f.ReadAt(super, superAt); err != nil {
		t.Fatal(err)
	}
	return super
}

func repair(t *testing.T, f *os.File, super []byte) (bool, error) {
	t.Helper()
	if _, err := f.WriteAt(super, superAt); err != nil {
		t.Fatal(err)
	}
	return RepairSuperblock(f)
}

func TestRepairTornSuperblock(t *testing.T) {
	const sector = 512
	f := written(t)
	old := superOf(t, f)
	if repaired, err := RepairSuperblock(f); repaired || err != nil {
		t.Fatalf("an intact superblock: repaired %v, %v", repaired, err)
	}
	if err := SetIdentity(f, mine); err != nil {
		t.Fatal(err)
	}
	check := func(first, second []byte) {
		t.Helper()
		if repaired, err := repair(t, f, append(bytes.Clone(first[:sector]), second[sector:]...)); !repaired || err != nil {
			t.Fatalf("repaired %v, %v", repaired, err)
		}
		if got, err := readSuper(f); err != nil || !bytes.Equal(got[:sector], first[:sector]) {
			t.Fatalf("the first sector has changed, or the checksum is wrong: %v", err)
		}
	}
	identified := superOf(t, f)
	check(old, identified)
	check(identified, old)
	run(t, "resize2fs", "-f", f.Name(), "3G")
	check(superOf(t, f), identified)
	run(t, "e2fsck", "-fn", f.Name())
	garbled := superOf(t, f)
	garbled[hashSeedAt] ^= 0xFF
	if repaired, err := repair(t, f, garbled); repaired || err == nil {
		t.Errorf("a hash seed that differs from the backup's: repaired %v, %v", repaired, err)
	}
}

func TestRepairFlippedBitInSuperblock(t *testing.T) {
	f := written(t)
	want := superOf(t, f)
	random := rand.New(rand.NewPCG(1, 0))
	for range 100 {
		super, bit := bytes.Clone(want), random.IntN(8*superSize)
		super[bit/8] ^= 1 << (bit % 8)
		if repaired, err := repair(t, f, super); !repaired || err != nil || !bytes.Equal(superOf(t, f), want) {
			t.Fatalf("bit %d: repaired %v, %v", bit, repaired, err)
		}
	}
}

func TestRepairLeavesOtherCorruption(t *testing.T) {
	f := written(t)
	intact := superOf(t, f)
	for name, damaged := range map[string][2]int{
		"first sector": {0, 512}, "second sector": {512, superSize}, "block count": {blocksAt, blocksAt + 4}, "features": {0x60, 0x61},
	} {
		for _, fill := range []byte{0, 0xFF} {
			super := bytes.Clone(intact)
			copy(super[damaged[0]:], bytes.Repeat([]byte{fill}, damaged[1]-damaged[0]))
			if name == "block count" {
				super[blocksAt+1] |= 0x81 // zeroing this count would flip a single bit
			}
			if repaired, err := repair(t, f, super); repaired || err == nil || !bytes.Equal(superOf(t, f), super) {
				t.Errorf("%s filled with %#x: repaired %v, %v", name, fill, repaired, err)
			}
		}
	}
}
