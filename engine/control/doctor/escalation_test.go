package doctor

import (
	"math/rand/v2"
	"testing"
	"time"

	"cairn/engine/ensemble"
)

// A note is bad exactly if it has a limit, and every diagnosis during that time has shown it.
func TestANoteBecomesBadAfterItsTime(t *testing.T) {
	notes := []Finding{
		{Grade: Note, Code: "a", Subject: "1", BadAfter: Transient},
		{Grade: Note, Code: "a", Subject: "2", BadAfter: 2 * Transient},
		{Grade: Note, Code: "b", Subject: "1"},
	}
	escalated := 0
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		var e Escalator
		shown := make([]time.Duration, len(notes))
		for now := time.Duration(0); now < 24*time.Hour; now += 20 * time.Minute {
			var found []Finding
			var want []bool
			for i, f := range notes {
				if random.IntN(8) == 0 {
					shown[i] = 0
					continue
				}
				found, want = append(found, f), append(want, f.BadAfter > 0 && shown[i] >= f.BadAfter)
				shown[i] += 20 * time.Minute
			}
			e.Apply(found, now)
			for i, f := range found {
				if (f.Grade == Bad) != want[i] {
					t.Fatalf("seed %d, after %v: %+v", seed, now, f)
				} else if want[i] {
					escalated++
				}
			}
		}
	}
	if escalated == 0 {
		t.Error("no note has lasted for long enough")
	}
}

func TestAnEscalatedFindingComesFirst(t *testing.T) {
	facts := &Facts{Node: 1, GoodClock: true, Cluster: ensemble.Cluster{Leader: 1}, Connectors: []Finding{
		{Grade: Note, Code: "lasting"}, {Grade: Note, Code: "paused", Text: "it is paused", BadAfter: Deliberate},
	}}
	var e Escalator
	if first := e.Diagnose(facts, time.Hour)[0]; first.Grade != Note {
		t.Errorf("at first: %+v", first)
	}
	if first := e.Diagnose(facts, 26*time.Hour)[0]; first.Grade != Bad || first.Text != "it is paused; this has lasted for 25 hours" {
		t.Errorf("after a day: %+v", first)
	}
}
