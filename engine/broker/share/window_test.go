package share

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

var defaults = Rules{Lock: time.Second, DeliveriesMax: 5, LocksMax: 2000, Renew: true}

// fetch drives a window as a leader does.
func fetch(w *Window, now time.Duration, d Demand, log ...Batch) []Range {
	for {
		first, end := w.Next(d)
		var read []Batch
		for _, b := range log {
			if first < end && b.End > first && (len(read) == 0 || read[len(read)-1].End < end) {
				read = append(read, b)
			}
		}
		if len(read) == 0 {
			return nil
		}
		if got := w.Acquire(now, d, read); len(got) > 0 {
			return got
		}
	}
}

func TestEachMissingOffsetIsCountedOnce(t *testing.T) {
	for seed := range uint64(200) {
		r, w := rand.New(rand.NewPCG(seed, 0)), &Window{Rules: defaults}
		w.Rules.DeliveriesMax = 1000
		var log []Batch
		present, end := map[int64]bool{}, int64(0)
		for range 10 {
			b := Batch{First: end + r.Int64N(3), Hidden: true}
			b.End = b.First + 1 + r.Int64N(4)
			for end = b.First; end < b.End; end++ {
				if r.IntN(2) == 0 {
					present[end], b.Hidden = true, false
				} else {
					b.Sparse = true
				}
			}
			log = append(log, b)
		}
		log = append(log, Batch{First: end, End: end + 1}) // a transaction marker
		for w.start <= end {
			for _, got := range fetch(w, 1, Demand{Member: "a", RecordsMax: 1 + r.Int64N(8), Exact: seed%2 == 0}, log...) {
				for at := got.First; at <= got.Last; at++ {
					kind := Gap
					if r.IntN(4) == 0 {
						kind = Release
					} else if present[at] {
						kind = Accept
					}
					if err, why := w.Acknowledge(1, "a", []Acknowledgement{{at, at, []int8{kind}}}); err != nil {
						t.Fatalf("seed %d: %s", seed, why)
					}
				}
			}
		}
		if want := end - int64(len(present)); w.Counts.Missing != want {
			t.Fatalf("seed %d: %d offsets are counted as missing, want %d", seed, w.Counts.Missing, want)
		}
	}
}

func TestRedeliveryIsolatesAPoisonRecord(t *testing.T) {
	w, seen := &Window{Rules: defaults}, ""
	for range 6 {
		seen += fmt.Sprint(fetch(w, 1, Demand{Member: "a", RecordsMax: 2}, Batch{End: 8}))
		w.Release("a")
	}
	if want := "[{0 7 1}][{0 7 2}][{0 7 3}][{0 3 4}][{0 0 5}][{1 1 5}]"; seen != want || w.Counts.Exhausted != 2 {
		t.Errorf("delivered %s, want %s; %+v", seen, want, w.Counts)
	}
}

func TestTheLargestWindowCanBeStored(t *testing.T) {
	w := &Window{Rules: defaults}
	got := fetch(w, 1, Demand{Member: "a", RecordsMax: 1}, Batch{End: 1 << 30, Hidden: true}, Batch{First: 1 << 31, End: 1 << 32})[0]
	types := make([]int8, InFlightMax)
	for i := range types {
		types[i] = Release - int8(i%2)
	}
	acks := []Acknowledgement{{got.First, got.Last, types}}
	if !WellFormed(acks, false) {
		t.Fatalf("acquired %v", got)
	}
	w.Acknowledge(1, "a", acks)
	if _, err := Restore(w.State()); err != nil || w.State().Lag(0, got.Last+1) != InFlightMax/2 {
		t.Error(err, w.State().Lag(0, got.Last+1))
	}
}

func TestTruncatedOffsetsAreDeliveredAgain(t *testing.T) {
	for _, first := range []int64{0, 2} {
		w, d := &Window{Rules: defaults}, Demand{Member: "a", RecordsMax: 10}
		fetch(w, 1, d, Batch{End: 10})
		w.Acknowledge(1, "a", []Acknowledgement{{first, 9, []int8{Accept}}})
		w.Truncate(5)
		if got := fmt.Sprint(fetch(w, 1, d, Batch{End: 5}, Batch{First: 5, End: 7})); got != "[{5 6 1}]" {
			t.Error(got)
		}
	}
}

// model keeps the state of each offset separately.
type model struct {
	*testing.T
	w       *Window
	now     time.Duration
	log     []Batch
	records []modelRecord
}

type modelRecord struct {
	exists, hidden, done bool
	member               string
	count                int16
	deadline             time.Duration
}

func (m *model) release(chosen func(*modelRecord) bool) {
	for i := range m.records {
		if r := &m.records[i]; r.member != "" && chosen(r) {
			r.member, r.done = "", int(r.count) >= m.w.Rules.DeliveriesMax
		}
	}
}

func (m *model) fetch(d Demand) []Range {
	got, n := fetch(m.w, m.now, d, m.log...), int64(0)
	for _, a := range got {
		for offset := a.First; offset <= a.Last; offset++ {
			r := &m.records[offset]
			if n++; r.done || r.hidden || r.member != "" || a.Count != r.count+1 || d.Exact && n > d.RecordsMax {
				m.Fatalf("%+v gets %v, but offset %d is %+v", d, got, offset, *r)
			}
			r.member, r.count, r.deadline = d.Member, a.Count, m.now+time.Second
		}
	}
	return got
}

func (m *model) acknowledge(member string, a Acknowledgement) {
	first, valid := max(a.First, m.w.start), true
	for offset := first; offset <= a.Last; offset++ {
		valid = valid && offset < int64(len(m.records)) && m.records[offset].member == member
	}
	if err, _ := m.w.Acknowledge(m.now, member, []Acknowledgement{a}); valid != (err == nil) {
		m.Fatalf("%s acknowledges %v: %v", member, a, err)
	}
	for offset := first; valid && offset <= a.Last; offset++ {
		switch r := &m.records[offset]; a.Types[int(offset-a.First)%len(a.Types)] {
		case Renew:
			r.deadline = m.now + time.Second
		case Release:
			m.release(func(other *modelRecord) bool { return other == r })
		default:
			r.member, r.done = "", true
		}
	}
}

func (m *model) step(r *rand.Rand) {
	member := fmt.Sprint(r.IntN(2))
	switch n := r.IntN(40); {
	case n < 12:
		m.fetch(Demand{member, 1 + r.Int64N(12), r.IntN(2) == 0, r.Int64N(8)})
	case n < 34:
		a := Acknowledgement{First: m.w.start + r.Int64N(20) - 1}
		for i := range 1 + r.Int64N(4) {
			a.Last, a.Types = a.First+i, append(a.Types, int8(r.IntN(5)))
		}
		m.acknowledge(member, a)
	case n < 36:
		m.now += 600 * time.Millisecond
		m.w.Expire(m.now)
		m.release(func(r *modelRecord) bool { return r.deadline <= m.now })
	case n == 36:
		m.w.Release(member)
		m.release(func(r *modelRecord) bool { return r.member == member })
	case n == 37:
		m.w.Archive(m.w.Dead(), true)
	case n == 38:
		start := min(m.w.start+r.Int64N(5), int64(len(m.records)))
		if start <= m.w.firstAvailable() {
			return
		}
		m.w.Trim(start)
		for i := range start {
			m.records[i] = modelRecord{done: true}
		}
	default:
		w, err := Restore(m.w.State())
		if err != nil {
			m.Fatal(err)
		}
		w.Rules, w.version, m.w = m.w.Rules, m.w.version, w
		m.release(func(r *modelRecord) bool { r.count--; return true })
	}
}

func TestWindowFollowsAModel(t *testing.T) {
	for seed := range uint64(300) {
		r, m := rand.New(rand.NewPCG(seed, 0)), &model{T: t, w: &Window{Rules: defaults}}
		m.w.Rules.LocksMax, m.w.Rules.DeliveriesMax, m.w.Rules.DeadLetters = 5+r.IntN(40), 2+r.IntN(6), seed%2 == 0
		for range 30 {
			m.records = append(m.records, make([]modelRecord, r.IntN(6)/5*7)...)
			b := Batch{First: int64(len(m.records)), Hidden: r.IntN(6) == 0}
			for range 1 + r.IntN(9) {
				m.records = append(m.records, modelRecord{exists: !b.Hidden, hidden: b.Hidden})
			}
			b.End = int64(len(m.records))
			m.log = append(m.log, b)
		}
		for range 300 {
			version, state := m.w.Version(), m.w.State()
			if m.step(r); version == m.w.Version() && !bytes.Equal(state, m.w.State()) {
				t.Fatalf("seed %d: the state has changed within a version", seed)
			}
		}
		m.w.Expire(time.Hour)
		m.release(func(*modelRecord) bool { return true })
		m.w.Archive(m.w.Dead(), true)
		for range m.records {
			for _, a := range m.fetch(Demand{Member: "last", RecordsMax: 5}) {
				m.acknowledge("last", Acknowledgement{a.First, a.Last, []int8{Accept}})
			}
		}
		for offset, record := range m.records {
			if record.exists && !record.done || int64(offset) >= m.w.start {
				t.Fatalf("seed %d: offset %d is %+v, and the window starts at %d", seed, offset, record, m.w.start)
			}
		}
	}
}

func FuzzState(f *testing.F) {
	f.Add([]byte{5, 2, 4, 3, 1, 1, 22})
	f.Add([]byte(StartAt(-2)))
	f.Fuzz(func(t *testing.T, b []byte) {
		w, err := Restore(b)
		if err != nil {
			return
		}
		w.Rules = defaults
		fetch(w, 1, Demand{Member: "a", RecordsMax: 9}, Batch{End: OffsetMax})
		w.Release("a")
		if _, err := Restore(w.State()); err != nil {
			t.Errorf("%x becomes %x: %v", b, w.State(), err)
		}
	})
}
