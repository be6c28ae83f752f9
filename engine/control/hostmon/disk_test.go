package hostmon

import (
	"testing"

	"cairn/engine/base/pressure"
	"cairn/platform/vfs"
)

func TestReservedBlocksDoNotCountAsUsed(t *testing.T) {
	const gib = 1 << 30
	for free, want := range map[uint64]pressure.Level{43: pressure.Enough, 18: pressure.Low} {
		disk := diskOf("/data", vfs.Usage{Total: 252 * gib, Reserved: 160 * gib, Free: free * gib}, 0)
		machine := pressure.Machine{Disks: []pressure.Disk{disk}}
		if got := machine.Classify()[pressure.Space]; got.Level != want {
			t.Errorf("%d of 92 GiB free: %+v, want level %d", free, got, want)
		}
	}
}
