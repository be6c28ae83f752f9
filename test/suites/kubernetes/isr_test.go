//go:build kubernetes

package kubernetes

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/test/budget"
)

// guard says what a phase requires of the ISRs.
type guard int

const (
	// unguarded phases stop a majority of the nodes, or have no probe that protects the ISRs.
	unguarded guard = iota
	// guarded phases fail if a partition falls below minISR.
	guarded
	// guardedUnlessStarved is for the emulator, whose CPUs five nodes can saturate. It suits only
	// phases that stop no node that has replicas, because an outage must never be excused.
	guardedUnlessStarved
)

// drop is the first sample in which a partition was below minISR, after a sample in which it was not.
type drop struct {
	at            time.Time
	partition     int32
	replicas, isr []int32
}

func (d drop) String() string {
	return fmt.Sprintf("partition %d had replicas %v and ISR %v at %s", d.partition, d.replicas, d.isr, d.at.Format(time.TimeOnly))
}

// starved reports whether the timeout of a running node explains the drop. The node logs the timeout
// only when it is back, which may be long after the drop. A timeout cannot explain a lost assignment.
func (d drop) starved(events []event) bool {
	return len(d.replicas) >= 3 && slices.ContainsFunc(events, func(e event) bool {
		return strings.Contains(e.kind, "broker registration expired") && e.at.Sub(d.at).Abs() <= 30*time.Second
	})
}

// checkISRs reports the result of a phase as a subtest. If every drop is excused, the subtest is
// skipped, because the phase has then shown neither a fault nor its absence. If
// budget.Enforced, the machine is idle, and nothing is excused.
func checkISRs(t *testing.T, phase string, g guard, samples int, drops []drop, events []event) {
	t.Run("min.insync.replicas during "+phase, func(t *testing.T) {
		if samples == 0 {
			t.Fatal("no broker has reported the ISRs")
		}
		if len(drops) == 0 {
			return
		}
		t.Logf("events around the first drop:\n%s", report(events, drops[0].at.Add(-10*time.Second), drops[0].at.Add(5*time.Second)))
		for _, d := range drops {
			if g != guardedUnlessStarved || budget.Enforced() || !d.starved(events) {
				t.Error(d)
			}
		}
		if !t.Failed() {
			t.Skipf("INCONCLUSIVE, because running nodes timed out: %v", drops)
		}
	})
}

func TestOnlyATimeoutExcusesADrop(t *testing.T) {
	now := time.Now()
	const expired = "cairn-1: broker registration expired because this node was unreachable for too long; registering again"
	for name, c := range map[string]struct {
		replicas []int32
		event    event
		want     bool
	}{
		"a timeout":                       {[]int32{1, 2, 3}, event{at: now.Add(5 * time.Second), kind: expired}, true},
		"a timeout long before":           {[]int32{1, 2, 3}, event{at: now.Add(-time.Minute), kind: expired}, false},
		"another event":                   {[]int32{1, 2, 3}, event{at: now, kind: "cairn-1: slow disk"}, false},
		"a replica was removed too early": {[]int32{1, 2}, event{at: now, kind: expired}, false},
	} {
		if got := (drop{at: now, replicas: c.replicas, isr: []int32{1}}).starved([]event{c.event}); got != c.want {
			t.Errorf("%s: excused is %v", name, got)
		}
	}
}
