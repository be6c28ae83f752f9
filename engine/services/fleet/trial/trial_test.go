package trial

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"cairn/engine/api"
	"cairn/engine/servicekit/resource"
)

// model is a site with one connector, which needs a few seconds after each boot.
type model struct {
	random   *rand.Rand
	fails    func() bool // with the new setting
	setting  string
	lost     bool
	locked   []resource.Problem // with the new setting
	restored map[string]bool
	up       time.Duration
}

// unreliably makes a change, or fails before or after it.
func (m *model) unreliably(change func()) error {
	n := m.random.IntN(20)
	if n > 0 {
		change()
	}
	if n < 2 {
		return errors.New("no quorum")
	}
	return nil
}

func (m *model) Prepare(context.Context) (Baseline, error) {
	return Baseline{Saved: []api.SiteTable{{Name: m.setting}}, Watched: map[string][]string{"cloud": {"dead-letters"}, Clients: {"earlier"}}, Access: map[string]Access{"till": {}, "earlier": {}, "other": {}}}, m.unreliably(func() {})
}

func (m *model) Apply(_ context.Context, withLosses bool) error {
	return m.unreliably(func() { m.setting, m.lost = "new", m.lost || withLosses })
}

func (m *model) Restore(_ context.Context, t api.SiteTable) error {
	return m.unreliably(func() { m.setting = t.Name })
}

func (m *model) Problems(context.Context) (map[string][]resource.Problem, error) {
	all := map[string][]resource.Problem{"cloud": {{Code: "dead-letters"}}, "always broken": {{Code: "link-down"}}}
	if m.up < 5*time.Second || (m.setting == "new" && m.fails()) {
		all["cloud"] = append(all["cloud"], resource.Problem{Code: "link-down"})
	}
	all[Clients] = m.locked
	return all, nil
}

// Three power cuts each lose the result of a step.
func TestTrialsConverge(t *testing.T) {
	const period = 5 * time.Minute
	for seed := range uint64(2000) {
		m, checks := &model{random: rand.New(rand.NewPCG(seed, 0)), setting: "old", up: time.Hour}, 0
		scenario := []string{"good", "broken", "flapping", "cancelled"}[seed%4]
		m.fails = func() bool { checks++; return scenario == "broken" || (scenario == "flapping" && checks%3 == 0) }
		running := Trial{Site: m, Period: period}
		stored, cuts := running, 3
		var total, passed time.Duration
		for stored.Phase != Kept && stored.Phase != Reverted && total < time.Hour {
			if scenario == "cancelled" && total > period/2 && running.Phase == Watching {
				running.Abandon("cancelled")
			} else {
				running.Step(t.Context(), passed)
			}
			passed = 0
			if cuts > 0 && m.random.IntN(10) == 0 {
				running, m.up, cuts = stored, 0, cuts-1
				continue
			}
			if running.Phase == stored.Phase {
				passed = running.Interval()
			}
			stored.State, stored.Baseline, total, m.up = running.State, running.Baseline, total+passed, m.up+passed
		}
		kept := stored.Phase == Kept && m.setting == "new" && m.lost && total >= period
		reverted := stored.Phase == Reverted && m.setting == "old" && !m.lost && total <= 20*time.Minute
		if kept != (scenario == "good") || kept == reverted {
			t.Fatalf("seed %d, %s: %+v after %v, with %+v", seed, scenario, stored.State, total, m)
		}
	}
}

func (m *model) RestoreAccess(_ context.Context, user string, _ Access) error {
	return m.unreliably(func() { m.restored[user] = true })
}

func TestAccessReturnsOnlyForALockout(t *testing.T) {
	for seed := range uint64(400) {
		broken, locked, cancelled := seed&1 != 0, seed&2 != 0, seed&4 != 0
		m := &model{random: rand.New(rand.NewPCG(seed, 0)), up: time.Hour, fails: func() bool { return broken }, restored: map[string]bool{}, locked: []resource.Problem{{Code: "earlier"}}}
		if locked {
			m.locked = append(m.locked, resource.Problem{Code: "till"}, resource.Problem{Code: "unsaved"})
		}
		running := Trial{Site: m, Period: time.Minute}
		for range 100 {
			running.Step(t.Context(), running.Interval())
			if cancelled && running.Phase == Watching {
				running.Abandon("cancelled")
			}
		}
		want := map[string]bool{}
		if locked && !cancelled {
			want["till"] = true
		}
		if !maps.Equal(m.restored, want) || (running.Phase == Reverted) != (broken || locked || cancelled) {
			t.Fatalf("seed %d: %+v, restored %v", seed, running.State, m.restored)
		}
	}
}
