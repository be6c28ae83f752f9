package budget

import (
	"bytes"
	"log/slog"
	"math"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func testBudget(window time.Duration, log *bytes.Buffer) *Budget {
	return New(Config{1000, 1000, 1000, func() time.Duration { return window }, slog.New(slog.NewTextHandler(log, nil))})
}

func TestSelectorOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const window = time.Minute
		b := testBudget(window, &bytes.Buffer{})
		b.Connections.Open().Use(3)
		entries := rapid.SliceOf(rapid.Custom(func(t *rapid.T) Entry {
			return Entry{
				Producer: rapid.Int64Range(0, 9).Draw(t, "producer"), Reused: rapid.Bool().Draw(t, "reused"),
				Idle: time.Duration(rapid.Int64Range(-5, 600).Draw(t, "idle")) * time.Second, Bytes: rapid.Int64Range(1, 100).Draw(t, "bytes"),
			}
		})).Draw(t, "entries")
		wanted := rapid.Int64Range(0, 1000).Draw(t, "wanted")
		s := b.NewSelector()
		for _, e := range entries {
			s.Add(e)
		}
		s.Choose(wanted)
		var chosen, spared []Entry
		var freed int64
		for _, e := range entries {
			switch protected := e.Idle < window || e.Producer == 3; {
			case s.Chosen(e) && (protected || wanted == 0):
				t.Fatalf("%+v is chosen", e)
			case s.Chosen(e):
				chosen, freed = append(chosen, e), freed+e.Bytes
			case !protected:
				spared = append(spared, e)
			}
		}
		if freed < wanted && len(spared) > 0 {
			t.Fatalf("freed %d of %d bytes, and spared %+v", freed, wanted, spared)
		}
		for _, c := range chosen {
			for _, e := range spared {
				if c.Reused && !e.Reused || c.Reused == e.Reused && c.Idle < e.Idle {
					t.Fatalf("%+v goes before %+v", c, e)
				}
			}
		}
	})
}

func TestSelectorStopsWhenItHasEnough(t *testing.T) {
	s := testBudget(0, &bytes.Buffer{}).NewSelector()
	old, recent := Entry{Idle: 2 * time.Hour, Bytes: 10}, Entry{Idle: time.Hour, Bytes: 10}
	s.Add(old)
	s.Add(recent)
	if s.Choose(10); !s.Chosen(old) || s.Chosen(recent) {
		t.Errorf("chosen: the older entry %v, the newer one %v", s.Chosen(old), s.Chosen(recent))
	}
}

func TestFairShare(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		sizes, total := rapid.SliceOf(rapid.Int64Range(1, 1000)).Draw(t, "sizes"), rapid.Int64Range(0, 3000).Draw(t, "total")
		var p Pool
		for _, size := range sizes {
			p.NewHolder().Set(size)
		}
		sum := func(share int64) (sum int64) {
			for _, size := range sizes {
				sum += min(size, share)
			}
			return sum
		}
		share := p.FairShare(total)
		if sum(share) > total || share != math.MaxInt64 && sum(share+1) <= total {
			t.Fatalf("a share of %d gives %d bytes", share, sum(share))
		}
	})
}

func TestAReleasedHolderCountsNoMore(t *testing.T) {
	var p Pool
	a, b := p.NewHolder(), p.NewHolder()
	a.Set(10)
	b.Set(7)
	a.Release()
	if a.Set(20); p.Used() != 7 {
		t.Errorf("%d bytes, want 7", p.Used())
	}
}

func TestAConnectionProtectsItsLatestProducers(t *testing.T) {
	var all Connections
	a, b := all.Open(), all.Open()
	b.Use(0)
	for id := range int64(10) {
		a.Use(id)
	}
	if got := all.snapshot(); len(got) != 1+producersPerConnection || got[0] != 1 || got[9] != 1 {
		t.Errorf("protected: %v", got)
	}
	a.Close()
	a.Use(77) // a response that is completed after the connection was closed
	if b.Close(); len(all.snapshot()) != 0 {
		t.Errorf("protected without connections: %v", all.snapshot())
	}
}

func TestRefusalsAreCountedAndLoggedOnceAMinute(t *testing.T) {
	var log bytes.Buffer
	a := testBudget(0, &log).Groups
	for second := range 90 {
		a.Refused(time.Duration(second)*time.Second, 2)
	}
	if n := strings.Count(log.String(), "kind=groups"); n != 2 {
		t.Errorf("%d log lines, want 2:\n%s", n, &log)
	}
	if now, later := a.Usage(2*time.Minute), a.Usage(time.Hour); now.Refused != 180 || !now.Refusing || later.Refusing {
		t.Errorf("now %+v, later %+v", now, later)
	}
}
