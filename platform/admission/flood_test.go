package admission

import (
	"testing"
	"time"
)

// Peers keep arriving, and stall after their first message. The model's CPU serves 100 turns a second.
func TestAFloodOfStalledPeersDelaysLoginsOnlyAtItsStart(t *testing.T) {
	const duration, onset = 20 * time.Second, 5 * time.Second
	for _, c := range []struct {
		startedMax int
		spacing    time.Duration
	}{{64, 25 * time.Millisecond}, {128, 20 * time.Millisecond}, {32, 50 * time.Millisecond}} {
		for seed := range uint64(3) {
			l := &line{startedMax: c.startedMax}
			stalled := devices(int(duration/c.spacing), device{line: l, think: time.Hour, dead: true, spacing: c.spacing})
			// Slow clients that started before the flood raise the stall timeout when they succeed.
			slow := append(devices(1, device{line: l, think: 8 * time.Second}), devices(1, device{line: l, think: 14 * time.Second})...)
			healthy := devices(45, device{line: l, think: 2 * modelTurn, spacing: 400 * time.Millisecond})
			var due []time.Duration
			for _, d := range healthy {
				due = append(due, d.due)
			}
			model(t, seed, duration, slow, stalled, healthy)
			for i, d := range healthy {
				limit := 250 * time.Millisecond
				if due[i] < onset {
					limit = stallTimeoutInitial
				}
				if d.in == 0 || d.evictions > 0 || d.in-due[i] > limit {
					t.Errorf("%+v, seed %d: the client of %v is in at %v, after %d evictions", c, seed, due[i], d.in, d.evictions)
				}
			}
			if slow[0].in == 0 || slow[1].in == 0 {
				t.Errorf("%+v, seed %d: a slow client is not in", c, seed)
			}
		}
	}
}

func TestAFloodIsRecognisedByItsOldestPeers(t *testing.T) {
	s, l := newSchedule(1), &line{startedMax: 128}
	now := time.Duration(0)
	for ; len(l.started) < l.startedMax; now += 10 * time.Millisecond {
		s.request(&entry{line: l}, now)
		s.release(s.next(now).to, now)
	}
	if _, at := l.nextEviction(now); at-now > 1500*time.Millisecond {
		t.Errorf("clients wait for %v once the line is full", at-now)
	}
}

func TestLeftoverStalledPeersDoNotCondemnSlowDevices(t *testing.T) {
	l := &line{startedMax: 64}
	slow := devices(320, device{line: l, due: 5 * time.Second, think: 2 * time.Second})
	model(t, 1, 28*time.Second, devices(20, device{line: l, think: time.Hour, dead: true}), slow)
	for _, d := range slow {
		if d.in == 0 {
			t.Fatal("a slow device is not in")
		}
	}
}
