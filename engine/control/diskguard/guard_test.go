package diskguard

import (
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"cairn/engine/broker"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/vfs"
)

func open(t *testing.T, rt mailbox.Runtime) (*Guard, vfs.FS) {
	cfg := Config{Data: "/data", Kafka: &broker.OperatorSettings{Settings: map[string]string{"log.dirs": "/a,/b"}}}
	g, fs := Open(cfg, rt, vfs.OS(), slog.New(slog.DiscardHandler))
	t.Cleanup(func() { _ = g.Close() })
	return g, fs
}

func TestAStallIsReportedFromTheTimeoutUntilItEnds(t *testing.T) {
	now := clock.NewVirtual(time.Unix(0, 0))
	s := mailbox.NewScheduler(1, now)
	g, fs := open(t, s)
	write := vfs.Begin(fs, "/b/t-0/log")
	s.RunFor(time.Second)
	now.Advance(time.Hour) // the process is paused
	if s.RunFor(defaultTimeout - 3*time.Second); g.CheckReady() != nil {
		t.Fatalf("before the timeout: %v", g.CheckReady())
	}
	if !g.State().Impaired {
		t.Error("the node offers to take over roles")
	}
	s.RunFor(4 * time.Second)
	if stalls := g.Stalls(1); len(stalls) != 1 || stalls[0].Directory != "/b" || stalls[0].Withdrawn || g.CheckReady() == nil {
		t.Fatalf("after the timeout: %v", stalls)
	}
	write.End()
	if s.RunFor(time.Second); g.CheckReady() != nil || g.sampleAt != 0 || g.stallsOf("/b").Get() != 1 {
		t.Fatalf("after the stall: %v, next sample at %v", g.CheckReady(), g.sampleAt)
	}
}

func TestCollectLeavesFewGoroutinesBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, fs := open(t, mailbox.NewThreads(clock.System()))
		defer vfs.Begin(fs, "/data").End()
		thaw, calls := make(chan bool), make(chan bool, 100)
		report := func() { calls <- true; <-thaw }
		for range 20 {
			if g.Collect(report) {
				t.Fatal("a blocked report was complete")
			}
		}
		close(thaw)
		synctest.Wait()
		if ok := g.Collect(report); !ok || len(calls) != abandonedMax+1 {
			t.Fatalf("complete: %v, after %d calls", ok, len(calls))
		}
	})
}

func TestBackoffDoublesAndIsForgotten(t *testing.T) {
	p, now := policy{timeout: defaultTimeout}, time.Second
	var got []int
	for i := range 9 {
		if i == 8 {
			now += 30 * time.Minute
		}
		seconds := 0
		for p.step(now, p.timeout, true); p.withdrawn; seconds++ {
			now += time.Second
			p.step(now, 0, true)
		}
		got = append(got, seconds)
	}
	if want := []int{5, 10, 20, 40, 80, 160, 320, 320, 5}; !slices.Equal(got, want) {
		t.Fatalf("backoffs of %v s, want %v", got, want)
	}
}

func TestPolicyProperties(t *testing.T) {
	for seed := range uint64(100) {
		r, p := rand.New(rand.NewPCG(seed, 0)), policy{timeout: defaultTimeout}
		var age, fine time.Duration
		hung, replaceable := false, true
		for now := time.Second; now < 2*time.Hour; now += time.Second {
			hung = hung && r.IntN(30) != 0 || r.IntN(200) == 0
			replaceable = replaceable != (r.IntN(500) == 0)
			if age, fine = age+time.Second, fine+time.Second; hung {
				fine = 0
			} else {
				age = 0
			}
			was := p.withdrawn
			p.step(now, age, replaceable)
			must := replaceable && (age >= p.timeout || was && age >= p.timeout/4)
			may := must || replaceable && was && fine < 320*time.Second
			if must && !p.withdrawn || !may && p.withdrawn {
				t.Fatalf("seed %d at %v: age %v, replaceable %v: %+v", seed, now, age, replaceable, p)
			}
		}
	}
}
