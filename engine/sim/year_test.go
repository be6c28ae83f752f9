package sim

import (
	"testing"
	"time"

	"cairn/engine/broker/replica"
	"cairn/engine/ensemble/raftlog/powercut"
)

// All nodes are without power for a year, with clocks that go on and are believed. Then they serve
// again. What the clients had written is older than retention.ms and goes; what they write now
// stays.
func TestAYearWithoutPower(t *testing.T) {
	skipIfShort(t)
	for seed := uint64(501); seed < 504; seed++ {
		old := map[partitionName]int64{} // where each log ended
		year := func(w *world) {
			for _, id := range w.ids {
				w.nodes[id].proc.Replicas(func(r *replica.Replica) {
					p := nameOf(r)
					old[p] = max(old[p], r.View().End)
				})
			}
			for p, end := range old {
				if truth := w.kafka.truth[p]; truth != nil {
					truth.deleting = max(truth.deleting, end)
				}
			}
			for _, id := range w.ids {
				w.nodes[id].crash(powercut.Tail{}, powercut.Damage{}, false)
				w.restart(w.nodes[id])
			}
			w.clock.JumpWall(365 * 24 * time.Hour)
		}
		began := time.Date(2027, time.January, 1, 0, 0, 0, 0, time.UTC)
		w := simulate(t, config{seed: seed, seconds: 12, calm: true, brokers: true, began: began, amid: year})
		w.report(t)
		for _, p := range w.kafka.partitions {
			if began, end := w.kafka.starts[p], old[p]; began == 0 || end == 0 || w.kafka.truth[p].end() <= end {
				t.Errorf("seed %d: %v began at %d after a year, ended at %d before it, and ends at %d", seed, p, began, end, w.kafka.truth[p].end())
			}
		}
	}
}
