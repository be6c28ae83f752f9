package records

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// logOf makes a log of one-record batches.
func logOf(nodeID int, ids ...ID) *Log {
	l := &Log{NodeID: nodeID}
	for i, id := range ids {
		b := batchAt(Value(id, 40), time.UnixMilli(1))
		b[7] = byte(i) // the base offset, which lies outside the CRC
		batch, _, err := NextBatch(b)
		if err != nil {
			panic(err)
		}
		l.Batches = append(l.Batches, batch)
	}
	return l
}

// ledgerOf has made numbers 1 to made of key 0, and two groups that have seen a log.
func ledgerOf(made int64, log *Log) *Ledger {
	l := NewLedger([]Place{{"t", 0}, {"t", 1}}, 2*ProducersCount)
	l.made[0] = made
	for _, b := range log.Batches {
		_ = b.Records(func(offset int64, _, v []byte) {
			id, _ := ReadValue(v)
			for group := range GroupsCount {
				l.Seen(group, 0, offset, id)
			}
		})
	}
	return l
}

func TestJudge(t *testing.T) {
	for name, c := range map[string]struct {
		made  int64
		log   []ID
		acks  []Ack
		doubt []span
		bad   bool
	}{
		"whole":                      {made: 2, log: []ID{{0, 1}, {Probes, 7}, {Probes, 7}, {0, 2}}, acks: []Ack{{0, ID{0, 2}, 3}, {0, ID{Probes, 7}, 1}}},
		"lost at the end":            {made: 3, log: []ID{{0, 1}, {0, 2}}, bad: true},
		"lost in the middle":         {made: 3, log: []ID{{0, 1}, {0, 3}}, bad: true},
		"doubled":                    {made: 2, log: []ID{{0, 1}, {0, 1}, {0, 2}}, bad: true},
		"out of order":               {made: 2, log: []ID{{0, 2}, {0, 1}}, bad: true},
		"of nobody":                  {made: 1, log: []ID{{0, 1}, {0, 2}}, bad: true},
		"of another partition":       {made: 1, log: []ID{{0, 1}, {ProducersCount, 1}}, bad: true},
		"acknowledged elsewhere":     {made: 2, log: []ID{{0, 1}, {0, 2}}, acks: []Ack{{0, ID{0, 2}, 0}}, bad: true},
		"a probe is lost":            {made: 1, log: []ID{{0, 1}}, acks: []Ack{{0, ID{Probes, 3}, 1}}, bad: true},
		"in doubt and missing":       {made: 3, log: []ID{{0, 1}, {0, 3}}, doubt: []span{{2, 3}}},
		"in doubt, missing and more": {made: 5, log: []ID{{0, 1}, {0, 5}}, doubt: []span{{2, 4}}, bad: true},
		"in doubt at the end":        {made: 5, log: []ID{{0, 1}}, doubt: []span{{2, 6}}},
		"in doubt and there":         {made: 2, log: []ID{{0, 1}, {0, 2}}, doubt: []span{{2, 3}}},
	} {
		log := logOf(1, c.log...)
		l := ledgerOf(c.made, log)
		l.doubts[0] = c.doubt
		for _, a := range c.acks {
			l.keep(a)
		}
		l.Judge(0, log)
		if count, violations := l.Take(); count > 0 != c.bad {
			t.Errorf("%s: %v", name, violations)
		}
	}
}

func TestAGroupMustSeeAll(t *testing.T) {
	log := logOf(1, ID{0, 1}, ID{0, 2})
	l := ledgerOf(2, logOf(1, ID{0, 1}))
	l.Judge(0, log)
	if count, _ := l.Take(); count != GroupsCount {
		t.Errorf("%d violations", count)
	}
	l = ledgerOf(2, log)
	l.Seen(0, 0, 1, ID{Probes, 5})
	if count, _ := l.Take(); count != 1 {
		t.Error("two records at one offset pass")
	}
}

// What a group has committed lies between what was acknowledged to it and what it tried.
func TestJudgeOffsets(t *testing.T) {
	for name, c := range map[string]struct {
		committed, end int64
		bad            bool
	}{
		"as acknowledged":        {3, 5, false},
		"as tried":               {4, 5, false},
		"a commit is lost":       {2, 5, true},
		"nobody has tried it":    {5, 5, true},
		"records are lost":       {3, 4, true},
		"more than acknowledged": {3, 9, false},
	} {
		l := NewLedger([]Place{{"t", 0}}, ProducersCount)
		l.Acked(0, l.Next(0), 4)
		for group := range GroupsCount {
			l.Tried(group, 0, 3)
			l.Committed(group, 0, 3)
			l.Tried(group, 0, 4)
		}
		known := l.Known()
		l.JudgeOffsets(known, [GroupsCount][]int64{{c.committed}, {3}}, []int64{c.end})
		if count, violations := l.Take(); count > 0 != c.bad {
			t.Errorf("%s: %v", name, violations)
		}
	}
	l := NewLedger([]Place{{"t", 0}}, ProducersCount)
	l.Committed(0, 0, 3)
	l.Tried(0, 0, 2)
	if count, _ := l.Take(); count != 1 {
		t.Error("a group is sent back behind its commit, and nobody says so")
	}
}

// Every byte of a value counts, and so do its key and number.
func TestValue(t *testing.T) {
	for _, size := range []int{ValueHeadBytes, ValueHeadBytes + 1, 100, 1000} {
		id := ID{3, 77}
		v := Value(id, size)
		if got, err := ReadValue(v); got != id || err != nil || len(v) != size {
			t.Fatalf("size %d: %v, error %v", size, got, err)
		}
		v[size-1] ^= 1
		if _, err := ReadValue(v); err == nil && size > ValueHeadBytes {
			t.Fatalf("size %d: a changed byte passes", size)
		}
	}
	if _, err := ReadValue(nil); err == nil {
		t.Fatal("an empty value passes")
	}
}

func TestCompressedBatch(t *testing.T) {
	b := BatchOf(Value(ID{0, 1}, 400))
	compressor, err := kgo.DefaultCompressor(kgo.SnappyCompression())
	if err != nil {
		t.Fatal(err)
	}
	packed, codec := compressor.Compress(new(bytes.Buffer), b[BatchHeaderBytes:])
	b = append(b[:BatchHeaderBytes:BatchHeaderBytes], packed...)
	b[batchLastAt-1] = byte(codec)
	var got []ID
	err = Batch{Bytes: b}.Records(func(_ int64, _, value []byte) {
		id, _ := ReadValue(value)
		got = append(got, id)
	})
	if err != nil || len(got) != 1 || got[0] != (ID{0, 1}) || codec == kgo.CodecNone {
		t.Errorf("%v, codec %d, %v", got, codec, err)
	}
}

func TestLogsDiffer(t *testing.T) {
	a := logOf(1, ID{0, 1}, ID{0, 2})
	if what := Differ(a, logOf(2, ID{0, 1})); what != "box 1 ends at 2, box 2 at 1" {
		t.Error(what)
	}
	b := logOf(2, ID{0, 1}, ID{0, 2})
	b.Batches[0].Bytes[batchEpochAt] ^= 1 // outside the CRC
	if Differ(a, b) == "" {
		t.Error("another epoch passes")
	}
}

// Replicas of a compacted log may hold other records, but the last of each key; one that is null
// may be gone.
func TestCompactedLogsDiffer(t *testing.T) {
	keyed := func(nodeID int, from byte, all ...string) *Log {
		l := &Log{NodeID: nodeID}
		for i, v := range all {
			var b Batch
			body := []byte{0, 0, 0, 2, v[0]}
			if v[1] == '-' {
				body = append(body, 1) // null
			} else {
				body = append(body, 2, v[1])
			}
			b.Bytes = make([]byte, BatchHeaderBytes)
			b.Bytes[batchCountAt+3] = 1
			b.Bytes = append(append(b.Bytes, byte(2*(len(body)+1))), append(body, 0)...)
			b.Base, b.Last = int64(from)+int64(i), int64(from)+int64(i)
			l.Batches = append(l.Batches, b)
		}
		return l
	}
	whole := keyed(1, 0, "a1", "b1", "c-", "a2")
	for name, c := range map[string]struct {
		other *Log
		same  bool
	}{
		"the same":      {keyed(2, 0, "a1", "b1", "c-", "a2"), true},
		"first is gone": {keyed(2, 1, "b1", "c-", "a2"), true},
		"b is gone":     {keyed(2, 2, "c-", "a2"), false},
		"another a":     {keyed(2, 0, "a1", "b1", "c-", "a3"), false},
		"c is there":    {keyed(2, 0, "a1", "b1", "c1", "a2"), false},
		"shorter":       {keyed(2, 0, "a1", "b1", "c-"), false},
	} {
		if what := DifferCompacted(whole, c.other); what == "" != c.same {
			t.Errorf("%s: %q", name, what)
		}
	}
}

// Segments are read one behind the other; a hole between them, or a broken batch, is found.
func TestReadLog(t *testing.T) {
	dir := t.TempDir()
	log := logOf(1, ID{0, 1}, ID{0, 2}, ID{0, 3})
	write := func(name string, batches ...Batch) {
		var all []byte
		for _, b := range batches {
			all = append(all, b.Bytes...)
		}
		if err := os.WriteFile(filepath.Join(dir, name), all, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write("00000000000000000000.log", log.Batches[:2]...)
	write("00000000000000000002.log", log.Batches[2])
	if got, err := ReadLog(1, dir, false); err != nil || got.End() != 3 || Differ(got, log) != "" {
		t.Fatal(got, err)
	}
	write("00000000000000000000.log", log.Batches[0])
	if _, err := ReadLog(1, dir, false); err == nil {
		t.Error("a hole passes")
	}
	log.Batches[1].Bytes[BatchHeaderBytes] ^= 1
	write("00000000000000000000.log", log.Batches[:2]...)
	if _, err := ReadLog(1, dir, false); err == nil {
		t.Error("a broken batch passes")
	}
}

// What one run leaves another one takes up; what a killed run has made after that is in doubt.
func TestALedgerGoesOn(t *testing.T) {
	for _, clean := range []bool{true, false} {
		dir := t.TempDir()
		places := []Place{{"t", 0}}
		l := NewLedger(places, ProducersCount)
		j, err := OpenJournal(dir, l)
		if err != nil {
			t.Fatal(err)
		}
		l.Acked(0, l.Next(0), 7)
		l.Committed(1, 0, 8)
		s := l.State([]int64{8}, clean)
		if err := j.Close(); err != nil {
			t.Fatal(err)
		}
		again := NewLedger(places, ProducersCount)
		if err := again.Restore(dir, &s); err != nil {
			t.Fatal(err)
		}
		if acks, _ := again.Totals(); acks != 1 || again.acks[0][0] != (Ack{0, ID{0, 1}, 7}) || again.Floor(1, 0) != 8 || again.seats[0][0].from != 8 {
			t.Errorf("%+v", again)
		}
		if next := again.Next(0).Number; (next == 2) != clean {
			t.Errorf("clean %v: number %d follows", clean, next)
		}
	}
}
