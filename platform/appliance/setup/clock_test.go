package setup

import (
	"crypto/rand"
	"testing"
	"time"

	"cairn/platform/appliance/claim"
)

const browserMs = 1_800_000_000_000

func TestAllMachinesGetTheBrowsersTime(t *testing.T) {
	l := newLAN(t, 3, false)
	o := l.order("anna")
	o.TimeMs = browserMs
	anna.want(l.machines[0], "order", o, 200, "")
	anna.await(l.machines[0], complete)
	for i, m := range l.machines {
		if got := m.clock.Load(); got != browserMs {
			t.Errorf("machine %d has the time %d", i, got)
		}
	}
}

func TestOnlyTheCommittedReservationSetsTheClock(t *testing.T) {
	for released, want := range map[bool]int64{false: browserMs + 3000, true: 0} {
		l := newLAN(t, 1, false)
		m, id := l.machines[0], rand.Text()
		anna.want(m, "reserve", claim.Request{ID: id, TimeMs: browserMs}, 200, "")
		bert.want(m, "reserve", claim.Request{ID: rand.Text(), TimeMs: 1}, 409, "")
		if released {
			anna.want(m, "release", claim.Request{ID: id}, 200, "")
			id = rand.Text()
		}
		l.uptime.Add(int64(3 * time.Second))
		anna.want(m, "commit", claim.Request{ID: id, Settings: `secret = "x"`}, 200, "")
		if got := m.clock.Load(); got != want {
			t.Errorf("released %v: the time is %d, want %d", released, got, want)
		}
	}
}
