package align

import (
	"iter"
	"math/rand/v2"
	"slices"
	"testing"
)

type fakeSource []Record

func (l fakeSource) FirstAt(timestamp int64) int64 {
	if i := slices.IndexFunc(l, func(r Record) bool { return r.Timestamp >= timestamp }); i >= 0 {
		return l[i].Offset
	}
	return -1
}

func (l fakeSource) Records(from, to int64) iter.Seq[Record] {
	return func(yield func(Record) bool) {
		for _, r := range l {
			if r.Offset >= from && r.Offset < to && !yield(r) {
				return
			}
		}
	}
}

// stored is a record of the target. Its source is -1 for another producer.
type stored struct {
	Record
	source   int
	original int64
}

// world is a history of deliveries, of which the target has kept those below restored.
type world struct {
	shared, writeOnly, stamped, repetitive bool

	sources        []Source
	delivered, log []stored
	restored       int
	recordBytes    int
}

func (w *world) FirstAt(timestamp int64) Record {
	if i := slices.IndexFunc(w.log, func(r stored) bool { return r.Timestamp >= timestamp }); i >= 0 {
		return w.log[i].Record
	}
	return Record{Offset: -1, Timestamp: -1}
}

func (w *world) Read(offset int64, bytes int) (p Page) {
	if w.writeOnly {
		return p
	}
	for _, r := range w.log[offset:min(int(offset)+1+bytes/w.recordBytes, len(w.log))] {
		if r.source >= 0 {
			p.Copies, p.Stamped = append(p.Copies, r.Record), w.stamped
		}
		p.Next, p.Bytes, p.Produced = r.Offset+1, p.Bytes+w.recordBytes, offset >= int64(w.restored)
	}
	return p
}

func newWorld(random *rand.Rand) *world {
	oneIn := func(n int) bool { return random.IntN(n) == 0 }
	w := &world{shared: oneIn(2), writeOnly: oneIn(3), stamped: oneIn(5), repetitive: oneIn(3), recordBytes: 100 << random.IntN(12)}
	w.sources = make([]Source, max(random.IntN(4), 1))
	logs, now, burst := make([]fakeSource, len(w.sources)), int64(1000), 1+random.IntN(100)
	for offset := range random.Int64N(400) {
		if oneIn(burst) {
			now += 2 * random.Int64N(50)
		}
		r := stored{Record: Record{offset, now, random.Uint64()}, source: random.IntN(1 + random.IntN(len(logs)))}
		if w.repetitive {
			r.Content %= 2
		}
		if w.shared && !oneIn(1+burst%7) {
			r.source = -1
		} else {
			s := &w.sources[r.source]
			r.original = s.End + random.Int64N(2) // as after a transaction marker
			logs[r.source] = append(logs[r.source], Record{r.original, now, r.Content})
			s.Acked, s.End, s.Written = r.original+1, r.original+1, offset+1
		}
		if w.stamped {
			r.Timestamp += 31
		}
		w.delivered = append(w.delivered, r)
	}
	for i := range w.sources {
		s := &w.sources[i]
		if oneIn(3) && !w.repetitive {
			s.Start = random.Int64N(s.End + 1)
		}
		s.SourceLog, s.Deleted = fakeSource(slices.Collect(logs[i].Records(s.Start, s.End))), s.Start
	}
	w.restored = random.IntN(len(w.delivered) + 1)
	w.log = slices.Clone(w.delivered[:w.restored])
	for w.shared && !oneIn(200) { // other sites refill first
		w.log = append(w.log, stored{Record: Record{int64(len(w.log)), now, 0}, source: -1})
	}
	return w
}

func TestEachRecordArrivesOnceOrIsCounted(t *testing.T) {
	for seed := range uint64(5000) {
		w := newWorld(rand.New(rand.NewPCG(seed, 0)))
		got := Find(Target{TargetLog: w, End: int64(len(w.log)), Exclusive: !w.shared, Untouched: true}, w.sources)
		var repeated, withheld, gone int64
		for i, r := range w.delivered {
			switch {
			case r.source < 0:
			case i < w.restored && r.original >= got.Offsets[r.source]:
				repeated++
			case i >= w.restored && r.original < w.sources[r.source].Start:
				gone++
			case i >= w.restored && r.original < got.Offsets[r.source]:
				withheld++
			}
		}
		counted := repeated <= got.Doubtful && (got.Uncertain || (withheld == 0 && gone <= got.Lost))
		exact := got.Doubtful == 0 && !got.Uncertain && (w.shared || got.Lost == gone)
		alone := len(w.sources) == 1
		readable := !w.writeOnly && !w.stamped && (alone || !w.repetitive)
		decidable := w.recordBytes < 10_000 && (readable || (alone && !w.shared))
		if !counted || (decidable && !exact) {
			t.Errorf("seed %d (%d sources, shared %t, write-only %t, stamped %t, repetitive %t): got %+v, with %d repeated, %d withheld and %d gone",
				seed, len(w.sources), w.shared, w.writeOnly, w.stamped, w.repetitive, got, repeated, withheld, gone)
		}
	}
}
