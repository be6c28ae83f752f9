package seglog

import (
	"testing"

	"cairn/platform/vfs"
)

// A power cut may keep the offset index's entries and leave zeros for those of the time index. The
// segment is not from 1970 then.
func TestATimeIndexOfZeros(t *testing.T) {
	mem := vfs.NewMem()
	r := mustRig(t, mem)
	r.cfg.IndexInterval = 1 // the last batch has an entry, so recovery has no header to read
	l := r.create()
	r.fill(l, 3, 50)
	want := r.clk.Now().UnixMilli()
	r.stop(l)
	f, err := mem.Open(segment0+suffixTime, vfs.ReadWrite)
	if err == nil {
		_, err = f.WriteAt(make([]byte, len(readWhole(t, mem, segment0+suffixTime))), 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	if got := restartOn(t, mem, 2).open().View().tail.newest.timestamp; got != want {
		t.Errorf("newest timestamp %d, want %d", got, want)
	}
}
