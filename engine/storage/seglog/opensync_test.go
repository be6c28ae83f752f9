package seglog

import (
	"testing"

	"cairn/platform/vfs"
)

func TestRecoveryAfterASyncOfTheFileSystemSyncsOnlyWhatItChanges(t *testing.T) {
	for name, c := range map[string]struct {
		script, damaged   string
		syncs, indexesDue bool
	}{
		"intact":                    {oneSegment, "", false, false},
		"beyond the recovery point": {oneSegment + "; append 1 50", "", false, true},
		"a snapshot at the log end": {oneSegment + "; append 1 50; state", "", false, true},
		"a snapshot beyond it":      {oneSegment, offsetName(2) + suffixSnapshot, true, false},
		"a torn tail":               {oneSegment, offsetName(0) + suffixLog, true, true},
	} {
		mem := vfs.NewMem()
		p := played(t, mem, c.script)
		if c.damaged != "" {
			p.appendGarbage(c.damaged)
		}
		mem = mem.CrashAll()
		r, err := newRig(t, mem, 2, withGroups)
		p.must(err)
		before := mem.Syncs()
		if l := r.open(); (mem.Syncs() > before) != c.syncs || (len(l.unindexed) > 0) != c.indexesDue {
			t.Errorf("%s: %d syncs, and %d indexes are left to the checkpoint", name, mem.Syncs()-before, len(l.unindexed))
		}
	}
}
