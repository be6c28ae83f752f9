package stream

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// serial is a server that needs the same time for each record, and handles one at a time.
func serial(s *Stream, each time.Duration) Send {
	var free time.Time
	return func(id, _ int, _ []byte) error {
		if free.Before(time.Now()) {
			free = time.Now()
		}
		free = free.Add(each)
		time.AfterFunc(time.Until(free), func() { s.Done(id, nil) })
		return nil
	}
}

func run(t *testing.T, s *Stream, send Send, load Load) Result {
	t.Helper()
	r, err := s.Run(t.Context(), send, load)
	if err == nil {
		err = s.Drain(t.Context(), time.Hour)
	}
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestLoads(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		load Load
		good func(Result) bool
	}{
		"below capacity": {Load{Rate: 50}, func(r Result) bool {
			return r.Sustained() && r.Acknowledged == 250 && r.Rate == 50 && r.P50 == 10*ms && r.P99 == 10*ms
		}},
		"a slowly growing backlog": {Load{Rate: 103}, func(r Result) bool {
			return !r.Sustained() && !r.Behind && r.P99 < SustainedP99
		}},
		"overload": {Load{Rate: 1000}, func(r Result) bool {
			return r.Behind && r.Rate > 99 && r.Rate <= 100 && r.Acknowledged < 230
		}},
		"four in flight": {Load{InFlight: 4}, func(r Result) bool {
			return r.Rate > 99 && r.Rate <= 100 && r.P50 == 40*ms
		}},
		"a number of records": {Load{InFlight: 4, Records: 7}, func(r Result) bool { return r.Acknowledged == 7 }},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := New(3, 100)
			c.load.Duration, c.load.Timeout = 5*time.Second, SustainedTimeout
			run(t, s, serial(s, time.Second), Load{InFlight: 1, Records: 9, Timeout: time.Hour}) // must not count
			if r := run(t, s, serial(s, 10*ms), c.load); !c.good(r) {
				t.Errorf("%s: %+v", name, r)
			}
		})
	}
}

// A client library that blocks for a second delays 100 records, not one.
func TestNoCoordinatedOmission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(1, 100)
		r := run(t, s, func(id, _ int, _ []byte) error {
			if id == 500 {
				time.Sleep(time.Second)
			}
			s.Done(id, nil)
			return nil
		}, Load{Rate: 100, Duration: 10 * time.Second, Timeout: time.Minute})
		if r.Acknowledged != 1000 || r.P50 != 0 || r.P99 < 900*time.Millisecond {
			t.Errorf("%+v", r)
		}
	})
}

func TestRejectedRecordFailsThePhase(t *testing.T) {
	s, rejected := New(1, 100), errors.New("rejected")
	_, err := s.Run(t.Context(), func(id, _ int, _ []byte) error { s.Done(id, rejected); return nil },
		Load{InFlight: 1, Records: 1, Timeout: time.Minute})
	if !errors.Is(err, rejected) {
		t.Errorf("got %v", err)
	}
}

func TestReadBack(t *testing.T) {
	s := New(2, 100)
	var values [][]byte
	run(t, s, func(id, _ int, value []byte) error { values = append(values, value); s.Done(id, nil); return nil },
		Load{InFlight: 1, Records: 3, Timeout: time.Minute})
	values[2][99]++
	s.Read(values[0])
	if s.Read(values[0]) != nil || s.Read(values[2]) == nil || s.Read(nil) == nil {
		t.Error("Read must accept exactly the values that were sent")
	}
	if s.Lost() != 2 {
		t.Errorf("%d records are lost, want 2: a duplicate replaces no other record", s.Lost())
	}
}

// The server has one capacity in short trials, and a lower one in long trials.
func TestSearch(t *testing.T) {
	for short := 1.0; short < 2e6; short *= 1.37 {
		for _, long := range []float64{short, short / 2, short / 10} {
			var s Search
			trials := 0
			for rate, isLong := s.Next(); rate > 0; rate, isLong = s.Next() {
				s.Observe(rate <= long || !isLong && rate <= short)
				if trials++; trials > 16 {
					t.Fatalf("capacity %.0f: the search does not end", short)
				}
			}
			found := s.Confirmed >= long*stepDown || short == long && s.Confirmed >= long/resolution
			findable := short > 7 && short < 400_000 && long >= short/2
			if s.Confirmed > long || s.Failed > 0 && s.Failed <= long || findable && !found {
				t.Errorf("capacities %.0f and %.0f: %+v", short, long, s)
			}
		}
	}
}
