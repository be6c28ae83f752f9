package linkguard

import (
	"slices"
	"time"
)

const (
	// waitingMin is how long writes wait before the nodes exchange reports.
	waitingMin = 2 * time.Second
	// explainedMin is how long nothing may commit on a node with a faulty link.
	explainedMin = 5 * time.Second
	// unexplainedMin applies without a faulty link. Like the disk timeout, it is well above the
	// pauses of working SD cards.
	unexplainedMin = 20 * time.Second
	// successorMax is how long a raft leader stays away for the others to elect a new one.
	successorMax = 10 * time.Second
	// unexplainedFor is how long a node stays away after a stall whose end no probe can show.
	unexplainedFor = time.Minute
)

// stall says which writes make no progress. The values are part of a report.
type stall uint8

const (
	noStall        stall = iota
	commitStall          // as the raft leader, the node commits nothing
	followerStall        // the raft leader's entries do not reach the node
	partitionStall       // the followers of the node's partitions replicate nothing
)

// progress detects writes that wait while nothing commits.
type progress struct {
	applied uint64
	// waitingSince is since when raft entries have waited without a change of applied, or 0.
	waitingSince time.Duration
	// excusedAt is the last time at which a slow disk, a pause or a snapshot explained a wait.
	excusedAt time.Duration
	// currentSince is since when the node has served without a break.
	currentSince time.Duration

	stall stall
	// A leader that gives up its roles no longer sees its stall, so the stall lasts until heldUntil.
	// If it is explained by a link, it ends as soon as another node leads.
	heldUntil time.Duration
	explained bool
}

// step updates the stall, and reports whether writes have waited long enough to exchange reports.
// faults are those that no verdict can resolve.
func (p *progress) step(now time.Duration, in *sample, c cluster, faults []fault) (waiting bool) {
	own, leader, factor := c.reports[in.node], c.leader(), 1
	behind := leader != nil && leader.Applied > in.applied
	switch {
	case !in.uncommitted && !behind:
		p.waitingSince = 0
	case in.applied != p.applied || p.waitingSince == 0:
		p.waitingSince = now
	}
	p.applied = in.applied
	for _, r := range c.reports {
		factor = max(factor, r.Factor)
		p.excusedAt = max(p.excusedAt, now-r.Steady)
		if r.Impaired || in.sendsSnapshot {
			p.excusedAt = now
		}
	}
	if own.Withdrawn || !own.Serving { // with outdated metadata, the broker only appears to lead
		p.currentSince = now
	}
	starved := min(in.starved, now-p.currentSince)
	var waited time.Duration
	if p.waitingSince != 0 {
		waited = now - p.waitingSince
	}
	unexplained := func(wait time.Duration) bool { return min(wait, now-p.excusedAt) >= extend(unexplainedMin, factor) }
	explained := func(cause func(fault) bool) bool {
		return waited >= extend(explainedMin, factor) && slices.ContainsFunc(faults, cause)
	}

	switch {
	case own.Leads && explained(func(f fault) bool { return f.From == in.node || f.To == in.node }):
		p.stall, p.heldUntil, p.explained = commitStall, now+successorMax, true
	case own.Leads && unexplained(waited):
		p.stall, p.heldUntil, p.explained = commitStall, now+unexplainedFor, false
	case unexplained(starved):
		p.stall, p.heldUntil, p.explained = partitionStall, now+unexplainedFor, false
	case behind && explained(func(f fault) bool { return f.From == leader.Node && f.To == in.node }):
		p.stall, p.heldUntil = followerStall, 0
	case now >= p.heldUntil || (p.explained && leader != nil && leader != own):
		p.stall = noStall
	case !own.Withdrawn && waited == 0 && starved == 0 && own.Serving:
		p.stall = noStall // writes have resumed without a handover
	}
	return (own.Leads && waited >= waitingMin) || starved >= waitingMin
}
