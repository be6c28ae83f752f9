package ledger

import (
	"encoding/json"
	"math/rand/v2"
	"testing"
	"time"

	"cairn/engine/base/backoff"
	"cairn/engine/servicekit/expiry"
	"cairn/engine/services/connect/task"
)

// Whatever the order of incidents, writes, crashes and acknowledgements, the findings count each record
// once that is stored and not acknowledged. A type's own total also survives a crash before the write.
func TestFindingsCountEachRecordOnce(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		a, disk, marks := NewAccount(), Book{}, Marks{}
		var events, total, storedEvents, storedTotal, closedEvents, closedTotal int64
		report := func() { a.Add(task.Incident{Code: "total", Effect: task.Dropped, Records: total, Total: true}) }
		event := func() { events += a.Add(task.Incident{Code: "event", Effect: task.Gap, Records: random.Int64N(5)}) }
		for step := range 100 {
			switch random.IntN(6) {
			case 0:
				event()
			case 1:
				total += random.Int64N(3)
				report()
			case 2: // a write, which may meet another incident, and whose response may be lost
				book, saved := a.Prepare(expiry.Stamp{Time: time.Unix(int64(step), 0).UTC()})
				data, _ := json.Marshal(book)
				disk, storedEvents, storedTotal = nil, events, total
				json.Unmarshal(data, &disk)
				raced := random.IntN(2) == 0
				if raced {
					event()
				}
				if random.IntN(2) == 0 {
					saved()
				} else {
					a.Load(disk)
				}
				if a.Dirty() != raced {
					t.Fatalf("seed %d, step %d: Dirty is %v", seed, step, !raced)
				}
			case 3: // a crash
				a, events = NewAccount(), storedEvents
				fallthrough
			case 4: // a restart of the task
				a.Load(disk)
				report()
			case 5:
				marks, closedEvents, closedTotal = disk.Closed(marks, disk.Open(marks)), storedEvents, storedTotal
			}
			got := map[task.Code]int64{}
			for _, f := range disk.Merged(a.Book()).Findings(marks, "") {
				got[f.Code] = f.Records
			}
			if got["event"] != events-closedEvents || got["total"] != total-closedTotal {
				t.Fatalf("seed %d, step %d: got %v, want %d and %d", seed, step, got, events-closedEvents, total-closedTotal)
			}
		}
	}
}

func TestAFindingSaysWhereRecordsAreMissing(t *testing.T) {
	b := Book{}
	b.add(task.Incident{Code: "gap", Effect: task.Gap, Records: 2, Location: "from the backups", Text: "why"})
	if got := b.Findings(nil, "ack")[0].Text; got != "2 records may be missing from the backups: why; `ack` clears this finding" {
		t.Error(got)
	}
}

func TestATotalMayStartAgain(t *testing.T) {
	a := NewAccount()
	for _, c := range [][2]int64{{0, 0}, {9, 9}, {9, 0}, {2, 2}, {0, 0}, {3, 3}} {
		if added := a.Add(task.Incident{Code: "x", Records: c[0], Total: true}); added != c[1] {
			t.Fatalf("the total %d adds %d, want %d", c[0], added, c[1])
		}
	}
}

func TestShareOfDeadLetters(t *testing.T) {
	for name, c := range map[string]struct {
		runs [][3]int64 // batches, inputs, dead letters
		high bool
	}{
		"a few":                  {[][3]int64{{4, 1, 1}}, false},
		"a slow sensor":          {[][3]int64{{5, 1, 1}}, true},
		"one in twenty":          {[][3]int64{{500, 20, 1}}, false},
		"one in five":            {[][3]int64{{1, 10000, 2000}}, true},
		"after a year of inputs": {[][3]int64{{1, 1e9, 0}, {20, 1, 1}}, true},
		"corrected":              {[][3]int64{{1, 1e6, 1e6}, {250, 1, 0}}, false},
	} {
		a := NewAccount()
		for _, run := range c.runs {
			for range run[0] {
				a.Settle(task.Outcome{Inputs: run[1], DeadLettered: run[2]})
			}
		}
		if found := a.Findings(); (found != nil) != c.high {
			t.Errorf("%s: got %v", name, found)
		}
	}
}

func TestRestartLoop(t *testing.T) {
	for _, lifetime := range []time.Duration{0, time.Second, 5 * time.Minute} {
		var f Failures
		var now time.Duration
		for i := range 20 {
			f.Add(now)
			now += backoff.Delay(i) + lifetime
			if _, looping := f.Looping(now); looping != (i+1 >= LoopFailures) {
				t.Fatalf("lifetime %v: looping is %v after %d failures", lifetime, looping, i+1)
			}
		}
		if _, looping := f.Looping(now + 2*time.Minute + 2*lifetime); looping {
			t.Errorf("lifetime %v: the loop does not end", lifetime)
		}
	}
	var daily Failures
	for day := range 9 {
		daily.Add(time.Duration(day) * 24 * time.Hour)
		if _, looping := daily.Looping(time.Duration(day) * 24 * time.Hour); looping {
			t.Fatal("one failure a day is a loop")
		}
	}
}

func TestAllowedIncidentsHideNoOther(t *testing.T) {
	book, marks := Book{}, Marks{}
	add := func(allowed bool, wantRecords int64, wantBad bool) {
		t.Helper()
		book = book.With(task.Incident{Code: task.CodeDeliveryRepeated, Effect: task.Repeated, Records: 1, Allowed: allowed})
		if f := book.Findings(marks, "")[0]; f.Records != wantRecords || f.Bad != wantBad {
			t.Fatalf("got %+v, want %d records and bad=%v", f, wantRecords, wantBad)
		}
	}
	add(true, 1, false)
	add(true, 2, false)
	add(false, 3, true)
	add(true, 4, true)
	marks = book.Closed(marks, book.Open(marks))
	add(true, 1, false)
	add(false, 2, true)
}
