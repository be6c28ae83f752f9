package partition

import (
	"errors"
	"maps"
	"runtime"
	"slices"
	"testing"
	"time"
	"unsafe"

	"pgregory.net/rapid"
)

func TestPackedTableIsASortedSet(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var table packedTable
		model := map[int64]bool{}
		for range rapid.IntRange(1, 12).Draw(t, "steps") {
			first, count, stride := rapid.Int64Range(0, 1000).Draw(t, "first"), rapid.Int64Range(1, 300).Draw(t, "count"), rapid.Int64Range(-3, 3).Draw(t, "stride")
			switch op := rapid.IntRange(0, 3).Draw(t, "op"); op {
			case 0:
				table.removeFunc(func(e *packed) bool { return e.id%count < count/2 })
				maps.DeleteFunc(model, func(id int64, _ bool) bool { return id%count < count/2 })
			default:
				for i := range count {
					switch id := first + i*stride; {
					case (table.get(id) != nil) != model[id]:
						t.Fatalf("id %d: in the model %v", id, model[id])
					case op == 1:
						table.remove(id)
						delete(model, id)
					case !model[id]:
						table.insert(packed{id: id})
						model[id] = true
					}
				}
			}
			var ids []int64
			for e := range table.all() {
				ids = append(ids, e.id)
			}
			capacity := 0
			for _, c := range table.chunks {
				capacity += cap(c)
			}
			if !slices.Equal(ids, slices.Sorted(maps.Keys(model))) || table.len != len(ids) || table.capacity != capacity || capacity > 2*len(ids) {
				t.Fatalf("%d ids of %d, len %d, capacity %d counted as %d", len(ids), len(model), table.len, capacity, table.capacity)
			}
		}
	})
}

// The budget is only as good as the sizes that it is told.
func TestBytesAreWhatTheHeapHolds(t *testing.T) {
	if size := unsafe.Sizeof(packed{}); size > packedBytes {
		t.Fatalf("a packed producer takes %d bytes, and counts as %d", size, packedBytes)
	}
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	for _, batches := range []int32{1, 5} {
		var s Producers
		before := heap()
		for id := range int64(50_000) {
			for sequence := range batches {
				s.Appended(data(id*5+int64(sequence), id, 0, sequence, 1))
			}
		}
		if taken := heap() - before; taken > s.Bytes()*11/10 || taken < s.Bytes()/2 {
			t.Errorf("%d batches each: counted %d bytes, the heap grew by %d", batches, s.Bytes(), taken)
		}
		if size := len(s.MarshalSnapshot(nil)); int64(size) > s.Bytes() {
			t.Errorf("%d batches each: counted %d bytes, the snapshot has %d", batches, s.Bytes(), size)
		}
	}
}

// Trimming keeps exactly the newest part of the log that fits, open transactions, and whatever was
// not replayed.
func TestTrimReplayedKeepsTheEndOfTheLog(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var s Producers
		open := data(0, 1000, 0, 0, 1)
		open.Attributes = transactionalAttributes
		s.Appended(open)
		s.AppendedAt(data(1, 1001, 0, 0, 1), time.Second)
		offset := int64(2)
		for _, id := range rapid.SliceOf(rapid.Int64Range(0, 60)).Draw(t, "writers") {
			offset += rapid.Int64Range(1, 1<<30).Draw(t, "gap")
			s.Appended(data(offset, id, 0, 0, 1))
		}
		var replayed []candidate
		s.candidates(func(c candidate) {
			if c.lastSeen == 0 {
				replayed = append(replayed, c)
			}
		})
		slices.SortFunc(replayed, func(a, b candidate) int { return int(min(max(b.lastOffset-a.lastOffset, -1), 1)) })
		keep := rapid.Int64Range(0, 5000).Draw(t, "keep")
		s.TrimReplayed(keep)
		sum, kept := int64(producerBytes), int64(producerBytes) // the open transaction
		for _, c := range replayed {
			if sum += c.bytes; s.Known(c.id) != (sum <= keep) {
				t.Fatalf("producer %d, %d bytes from the end: kept %v", c.id, sum, s.Known(c.id))
			} else if sum <= keep {
				kept = sum
			}
		}
		if !s.Known(1000) || !s.Known(1001) || s.ReplayedBytes() != kept {
			t.Fatalf("open %v, dated %v, %d replayed bytes, want %d", s.Known(1000), s.Known(1001), s.ReplayedBytes(), kept)
		}
	})
}

const transactionalAttributes = 0x10

func TestALeaderTrimsOnlyProducersWithoutBatches(t *testing.T) {
	var s Producers
	s.AppendedAt(data(0, 1, 0, 0, 1), time.Second)
	s.MarkedAt(data(1, 2, 0, -1, 1), false, 0, time.Second)
	if s.Trim(0, true); !s.Known(1) || s.Known(2) {
		t.Errorf("kept: the producer with a batch %v, the one with a marker %v", s.Known(1), s.Known(2))
	}
	if s.Trim(0, false); s.Bytes() != 0 {
		t.Errorf("a follower keeps %d bytes", s.Bytes())
	}
}

type exhausted struct{}

func (exhausted) Replayed(bytes int64) int64 { return bytes }
func (exhausted) Refused(time.Duration)      {}
func (exhausted) ManyRefusals() bool         { return true }
func (exhausted) Exhausted() bool            { return true }

// However many producers are refused, the guards stay few, and the latest refusals keep theirs.
func TestGuardsAreBounded(t *testing.T) {
	for bound, most := range map[Bound]int{nil: refusedMax, exhausted{}: refusedMin} {
		var s Producers
		s.SetBound(bound)
		for id := range int64(3 * refusedMax) {
			s.Refused(data(0, id, 0, 0, 1), time.Second)
			if _, _, err := s.Check(data(0, max(id-10, 0), 0, 1, 1)); !errors.Is(err, ErrOutOfOrderSequence) || len(s.refused) > most {
				t.Fatalf("after %d refusals: %d guards, and a second batch gets %v", id, len(s.refused), err)
			}
		}
	}
	var s Producers
	s.Refused(data(0, 9, 0, 1, 1), time.Second)
	if _, _, err := s.Check(data(0, 9, 0, 0, 1)); err != nil {
		t.Errorf("a first batch whose guard was dropped, after the refusal of the second: %v", err)
	}
	s.SetBound(exhausted{})
	if _, err := s.Verify(data(0, 1, 0, 0, 1), true, time.Second); !errors.Is(err, ErrProducerStateFull) {
		t.Errorf("a verification without memory: %v", err)
	}
}

// BenchmarkAppend compares the cost of a batch from a long-lived producer and from a new one.
func BenchmarkAppend(b *testing.B) {
	for name, step := range map[string]int64{"long-lived": 0, "short-lived": 1} {
		b.Run(name, func(b *testing.B) {
			var s Producers
			h := data(0, 0, 0, 0, 1)
			for b.Loop() {
				if _, _, err := s.Check(h); err != nil {
					b.Fatal(err)
				}
				s.AppendedAt(h, time.Second)
				h.BaseOffset, h.ProducerID, h.BaseSequence = h.BaseOffset+1, h.ProducerID+step, h.BaseSequence+int32(1-step)
			}
		})
	}
}

type keepBytes int64

func (k keepBytes) Replayed(bytes int64) int64 { return min(bytes, int64(k)) }
func (keepBytes) ManyRefusals() bool           { return false }
func (keepBytes) Exhausted() bool              { return false }
func (keepBytes) Refused(time.Duration)        {}

// BenchmarkReplay compares the replay of short-lived producers with and without trimming.
func BenchmarkReplay(b *testing.B) {
	for name, keep := range map[string]keepBytes{"unbounded": 1 << 40, "bounded": 500 << 10} {
		b.Run(name, func(b *testing.B) {
			var s Producers
			s.SetBound(keep)
			for h := data(0, 0, 0, 0, 1); b.Loop(); h.BaseOffset, h.ProducerID = h.BaseOffset+1, h.ProducerID+1 {
				s.Appended(h)
			}
		})
	}
}
