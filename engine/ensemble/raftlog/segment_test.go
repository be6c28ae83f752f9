package raftlog

import (
	"errors"
	"slices"
	"testing"

	"cairn/platform/vfs"
)

func TestOnlyAnUnprovenTailOfTheLastSegmentIsCut(t *testing.T) {
	record, torn, zeros := segmentOf(1, 1), segmentOf(2, 1)[:30], make([]byte, preallocBytes)
	bare := appendFrame(nil, &frame{kind: kindMarker, seq: 3})
	seal(bare, 0)
	for name, c := range map[string]struct {
		tail []byte
		last bool
		want string
	}{
		"nothing":                      {nil, true, "intact"},
		"preallocated":                 {zeros, true, "loose"},
		"more zeros":                   {make([]byte, len(zeros)+1), true, "cut"},
		"zeros before a segment":       {zeros[:1], false, "corrupt"},
		"torn":                         {torn, true, "cut"},
		"torn before a segment":        {torn, false, "corrupt"},
		"a repeated record":            {record, true, "cut"},
		"torn before a later batch":    {slices.Concat(torn, bare), true, "corrupt"},
		"torn before a foreign record": {slices.Concat(torn, segmentOf(1000, 1)), true, "cut"},
	} {
		mem := vfs.NewMem()
		must(t, vfs.WriteFile(mem, "/segment", slices.Concat(record, c.tail)))
		got := "intact"
		switch s, err := validate(mem, "/", "segment", 1, c.last, false, nil); {
		case err != nil:
			got = "corrupt"
		case s.cut.At == int64(len(record)):
			got = "cut"
		case s.loose:
			got = "loose"
		}
		if got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestRewriteKeepsTheEntriesAppendedAroundIt(t *testing.T) {
	for before := range 2 {
		l, entries := stepsLog(t, vfs.OS(), 4), []Entry{entry(5, 1, "a"), entry(6, 1, "b"), entry(7, 1, "c")}
		must(t, l.Append(Batch{Entries: entries[:before]}))
		l.Rewrite(SnapshotID{4, 1}, entries[:before], func(err error) { must(t, err) })
		must(t, errors.Join(l.Append(Batch{Entries: entries[before:]}), l.Flush(), l.Close()))
		l, r, err := Open(l.cfg, realFiles, into(new(string)))
		must(t, err)
		must(t, l.Close())
		if !slices.Equal(texts(r.Entries), texts(entries)) {
			t.Errorf("with %d entries before the request: %v", before, texts(r.Entries))
		}
	}
}

func TestConflictingReplacementsRemoveNothing(t *testing.T) {
	mem := vfs.NewMem()
	for i, suffix := range []string{"", startSuffix, endSuffix} {
		must(t, vfs.WriteFile(mem, "/"+segmentName(uint64(i+1))+suffix, segmentOf(uint64(i+1), 1)))
	}
	err := tidy(mem, "/", false)
	if files, _ := mem.List("/"); !errors.As(err, new(*CorruptError)) || len(files) != 3 {
		t.Errorf("%v remain: %v", files, err)
	}
}
