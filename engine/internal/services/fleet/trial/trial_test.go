package trial

import (
	"context"
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"cairn/engine/api"
	"cairn/engine/internal/servicekit/resource"
)

// model is a site with one connector, which needs a few seconds after each boot.
type model struct {
	random  *rand.Rand
	fails   func() bool // with the new setting
	setting string
	lost    bool
	up      time.Duration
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
	return Baseline{Saved: []api.SiteTable{{Name: m.setting}}, Watched: map[string][]string{"cloud": {"dead-letters"}}}, m.unreliably(func() {})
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
