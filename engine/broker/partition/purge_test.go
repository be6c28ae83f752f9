package partition

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"cairn/engine/kafka/batch"
)

// keyedLog is a model of a compacted log with one record in each batch.
type keyedLog struct {
	records []keyedRecord
	end     int64
	purges  Purges
	lineage Lineage
}

type keyedRecord struct {
	offset    int64
	key       int
	tombstone bool
}

func (l *keyedLog) state() map[int]int64 {
	out := map[int]int64{}
	for _, r := range l.records {
		if out[r.key] = r.offset; r.tombstone {
			delete(out, r.key)
		}
	}
	return out
}

// compact keeps the latest record of each key, and the last record. With purge, tombstones go too.
func (l *keyedLog) compact(purge bool) {
	latest := map[int]int64{}
	for _, r := range l.records {
		latest[r.key] = r.offset
	}
	l.records = slices.DeleteFunc(l.records, func(r keyedRecord) bool {
		purged := purge && r.tombstone && latest[r.key] == r.offset && r.offset < l.end-1
		if purged {
			l.purges.End, l.purges.Generation = max(l.purges.End, r.offset+1), l.purges.Generation+1
		}
		return purged || latest[r.key] != r.offset
	})
}

func batchAt(t *testing.T, to []byte, offset int64) []byte {
	opts := batch.NewOptions()
	opts.BaseOffset = offset
	b := batch.NewBuilder(opts)
	b.Append(1, nil, nil)
	out, err := b.Build(to)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// fetch copies up to n records, or begins again. It reports the latter.
func (l *keyedLog) fetch(t *testing.T, leader *keyedLog, epoch int32, n int) (outdated bool) {
	next := slices.DeleteFunc(slices.Clone(leader.records), func(r keyedRecord) bool { return r.offset < l.end })
	if next = next[:min(n, len(next))]; len(next) == 0 {
		return false
	}
	var batches []byte
	for _, r := range next {
		batches = batchAt(t, batches, r.offset)
	}
	purged, err := l.lineage.Check(Copy{End: l.end, Empty: l.end == 0, Compacted: true, Batches: batches, Epoch: epoch, Purges: leader.purges})
	if err != nil {
		*l = keyedLog{purges: Purges{Known: true}}
		return true
	}
	l.records, l.end, l.purges.End = append(l.records, next...), next[len(next)-1].offset+1, max(l.purges.End, purged)
	if l.end == leader.end {
		l.lineage.CaughtUp()
	}
	return false
}

// Replicas lag, compact, purge, restart and take over in any order. One that has caught up holds the
// leader's keys, and no deleted one.
func TestNoDeletedKeyReturns(t *testing.T) {
	recopies := 0
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 2))
		logs := []*keyedLog{{purges: Purges{Known: true}}, {purges: Purges{Known: true}}, {purges: Purges{Known: true}}}
		leader, epoch, all := logs[0], int32(0), keyedLog{}
		for step := range 300 {
			switch l, n := logs[rng.IntN(3)], rng.IntN(20); {
			case n < 5:
				r := keyedRecord{leader.end, rng.IntN(6), rng.IntN(3) == 0}
				leader.records, leader.end, all.records = append(leader.records, r), r.offset+1, append(all.records, r)
			case n < 8:
				l.compact(rng.IntN(2) == 0)
			case n == 8 && l != leader: // a restart
				l.lineage, l.purges = Lineage{}, Purges{Known: true, End: l.end}
			case n == 9 && l.end == leader.end:
				leader, epoch = l, epoch+1
			case l != leader && l.fetch(t, leader, epoch, 1+rng.IntN(3)):
				recopies++
			}
			for i, l := range logs {
				if l.end == leader.end && !maps.Equal(l.state(), all.state()) {
					t.Fatalf("seed %d, step %d: replica %d has %v, want %v", seed, step, i, l.state(), all.state())
				}
			}
		}
	}
	if recopies == 0 {
		t.Error("no replica was ever outdated")
	}
}

func TestWhenAFollowerIsOutdated(t *testing.T) {
	thinned := batchAt(t, nil, 10)
	h, err := batch.Parse(thinned)
	if err != nil {
		t.Fatal(err)
	}
	thinned = batch.AppendEmpty(nil, &h)
	for i, c := range []struct {
		why       string
		batches   []byte
		purges    Purges
		compacted bool
		outdated  bool
	}{
		{"nothing is missing", batchAt(t, nil, 10), Purges{true, 50, 1}, true, false},
		{"a gap below the purges", batchAt(t, nil, 11), Purges{true, 11, 1}, true, true},
		{"a gap beyond the purges", batchAt(t, nil, 20), Purges{true, 10, 1}, true, false},
		{"a batch that has lost records", thinned, Purges{true, 50, 1}, true, true},
		{"a topic that is no longer compacted", batchAt(t, nil, 11), Purges{true, 50, 1}, false, true},
		{"a gap from a leader of an older build", batchAt(t, nil, 11), Purges{}, true, true},
		{"a gap in a topic that never was compacted", batchAt(t, nil, 11), Purges{}, false, false},
	} {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			_, err := new(Lineage).Check(Copy{End: 10, Compacted: c.compacted, Batches: c.batches, Epoch: 1, Purges: c.purges})
			if errors.Is(err, ErrOutdated) != c.outdated {
				t.Errorf("%s: %v", c.why, err)
			}
		})
	}
	var l Lineage
	during := Purges{true, 50, -1}
	if _, err := l.Check(Copy{Empty: true, Batches: batchAt(t, nil, 5), Purges: during}); err != nil {
		t.Fatal(err)
	}
	if _, err := l.Check(Copy{End: 6, Batches: batchAt(t, nil, 9), Purges: during}); !errors.Is(err, ErrOutdated) {
		t.Errorf("two reads during purges count as one generation: %v", err)
	}
}
