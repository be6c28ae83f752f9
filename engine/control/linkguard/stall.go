package linkguard

import "time"

const (
	// waitingMin is how long writes wait before the nodes exchange reports.
	waitingMin = 2 * time.Second
	// stalledMin is how long nothing may commit. Like the disk timeout, it is well above the pauses of
	// working SD cards. explainedMin applies while faulty links are in use.
	stalledMin   = 20 * time.Second
	explainedMin = 5 * time.Second
	// A leader that gives up its roles no longer sees its stall, which therefore lasts for stalledFor.
	stalledFor = time.Minute
)

// stall says which writes make no progress. The values are part of a report.
type stall uint8

const (
	noStall        stall = 0
	commitStall    stall = 1 // as the raft leader, the node commits nothing
	partitionStall stall = 3 // the followers of the node's partitions replicate nothing
)

// progress detects a leader whose writes wait while nothing commits.
type progress struct {
	applied uint64
	// If waits is true, raft entries have waited since movedAt without a change of applied.
	waits   bool
	movedAt time.Duration
	// excusedAt is the last time at which something else explained a wait.
	excusedAt time.Duration
	stall     stall
	stalledAt time.Duration
	explained bool // by faulty links, whose repair ends the stall
}

// step updates the stall, and reports whether writes have waited long enough to exchange reports.
func (p *progress) step(now time.Duration, in *sample, c cluster, faultyLinks bool) (waiting bool) {
	if waits := in.leads && in.uncommitted; !waits || !p.waits || in.applied != p.applied {
		p.applied, p.waits, p.movedAt = in.applied, waits, now
	}
	factor := 1
	for _, r := range c.reports {
		factor, p.excusedAt = max(factor, r.Factor), max(p.excusedAt, now-r.Steady)
		if r.Impaired {
			p.excusedAt = now
		}
	}
	if in.withdrawn || (in.sendsSnapshot && !faultyLinks) || (!in.serving && !in.leads) {
		p.excusedAt = now
	}
	waited, starved := min(now-p.movedAt, now-p.excusedAt), min(in.starved, now-p.excusedAt)
	switch {
	case waited >= extend(stalledMin, factor) || (faultyLinks && waited >= extend(explainedMin, factor)):
		p.stall, p.stalledAt, p.explained = commitStall, now, faultyLinks
	case starved >= extend(stalledMin, factor):
		p.stall, p.stalledAt, p.explained = partitionStall, now, faultyLinks
	case now-p.stalledAt >= stalledFor, p.explained && !faultyLinks, in.serving && !in.withdrawn && p.movedAt == now && in.starved == 0:
		p.stall = noStall
	}
	return max(waited, starved) >= waitingMin
}
