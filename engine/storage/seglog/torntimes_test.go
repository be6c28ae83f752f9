package seglog

import (
	"testing"

	"cairn/platform/vfs"
)

// Index entries of batches below the recovery point are written later, and a power cut keeps those of
// the offset index alone. The segment's greatest timestamp, by which retention deletes it, is right.
func TestTimeIndexTornBelowTheRecoveryPoint(t *testing.T) {
	const batches, first = 5, 1_700_000_000_000
	for name, tear := range map[string]func(f vfs.File) error{
		"empty": func(f vfs.File) error { return f.Truncate(0) },
		"short": func(f vfs.File) error { return f.Truncate(timeEntrySize) },
		"zeros": func(f vfs.File) error { _, err := f.WriteAt(make([]byte, (batches-1)*timeEntrySize), 0); return err },
	} {
		mem := vfs.NewMem()
		r := mustRig(t, mem)
		l := r.create()
		for i := range int64(batches) {
			if _, err := l.Append(r.clk.Now(), makeBatch(i, 1, 1, 100, first+i, 0)); err != nil {
				t.Fatal(err)
			}
		}
		r.mustFlush(l)
		if err := r.checkpoint(); err != nil {
			t.Fatal(err)
		}
		if err := l.writeIndexes(); err != nil {
			t.Fatal(err)
		}
		mem = mem.CrashAll()
		f, err := mem.Open(l.active.name(suffixTime), vfs.ReadWrite)
		if err == nil {
			err = tear(f)
		}
		if err != nil {
			t.Fatal(err)
		}
		if got := mustRig(t, mem).open().tail.newest; got != (timeEntry{first + batches - 1, batches - 1}) {
			t.Errorf("%s: the greatest timestamp is %+v", name, got)
		}
	}
}
