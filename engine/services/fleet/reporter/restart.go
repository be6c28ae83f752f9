package reporter

import (
	"fmt"
	"slices"
	"time"

	"cairn/engine/api"
)

// restartGrace is how long a node may be down after a graceful shutdown.
const restartGrace = 5 * time.Minute

// demoteRestarts turns the problems that restarting nodes cause into notes. A rolling restart outlasts
// an interval, so the centre would otherwise take it for a lasting problem.
func demoteRestarts(r *api.FleetReport, restarting []int32) {
	if len(restarting) == 0 {
		return
	}
	var kept []api.FleetProblem
	aboutThem := func(p api.FleetProblem) bool {
		return slices.ContainsFunc(restarting, func(node int32) bool { return p.Subject == fmt.Sprint("node/", node) })
	}
	otherIsDown := slices.ContainsFunc(r.Problems, func(p api.FleetProblem) bool { return p.Code == "node-unreachable" && !aboutThem(p) })
	for _, p := range r.Problems {
		lacksReplicas := p.Code == "partitions-leaderless" || p.Code == "partitions-under-min-isr"
		switch expected := aboutThem(p) || lacksReplicas && !otherIsDown; {
		case !expected:
			kept = append(kept, p)
		case !slices.Contains(r.Notes, p.Code):
			r.Notes = append(r.Notes, p.Code)
		}
	}
	r.Problems = kept
}
