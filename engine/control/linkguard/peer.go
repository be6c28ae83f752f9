package linkguard

import (
	"slices"
	"time"
)

// These times are extended while either node of a link is slow.
const (
	// probeTimeout is as long as the link waits for a heartbeat on a slow connection. After a
	// failure, the next probes use a new connection and retryTimeout.
	probeTimeout = 5 * time.Second
	retryTimeout = 2 * time.Second
	// Large packets count as lost once failuresMin probes in a row have failed, over lostMin.
	failuresMin = 3
	lostMin     = probeTimeout + (failuresMin-1)*retryTimeout
	// All packets count as lost once the peer has received no report for noReportMin.
	noReportMin = 6 * time.Second
	// A peer counts as reachable for reachableFor after its report, which is used for freshFor.
	reachableFor = 3 * reportInterval
	freshFor     = 5 * reportInterval
	// forgetAfter is the time without a report after which the faults of a link are forgotten.
	forgetAfter = 15 * time.Second
)

const (
	probeInterval = 4 * time.Second
	// retryInterval is the shortest time between the starts of two probes.
	retryInterval = time.Second
	// lateAfter is the duration of a probe from which the nodes exchange reports.
	lateAfter = 1500 * time.Millisecond
)

// peer is what a node knows about another member, and about the link to it. Times are monotonic,
// and 0 means never.
type peer struct {
	id uint64
	// report is the latest one, which the peer wrote at writtenAt. Its Node is 0 if there is none.
	report     report
	writtenAt  time.Duration
	receivedAt time.Duration // when a report last arrived without a relay

	probing           bool
	probedAt, probeAt time.Duration // the start of the last probe, and of the next
	// failures counts the probes that have failed since failingSince, with none passing in between.
	// lost is the last of their outcomes that was lostTo or lostFrom, or else passed.
	failures      int
	failingSince  time.Duration
	lost          outcome
	noReportSince time.Duration // since when the peer has lacked this node's reports

	// The confirmed faults. A fault ends with evidence that the link works, and not with a pause or
	// a restart of the peer, so that a faulty node does not get its roles back that way.
	losesLarge, losesAll bool
}

// fresh reports whether the peer's report shows its current state.
func (p *peer) fresh(now time.Duration, factor int) bool {
	return p.report.Node != 0 && now-p.writtenAt < extend(freshFor, max(factor, p.report.Factor))
}

func (p *peer) reachable(now time.Duration, factor int) bool {
	return p.receivedAt != 0 && now-p.receivedAt < extend(reachableFor, max(factor, p.report.Factor))
}

// suspect reports whether a probe has failed or is late.
func (p *peer) suspect(now time.Duration) bool {
	return p.failures > 0 || (p.probing && now-p.probedAt >= lateAfter)
}

// startProbe returns the timeout of the probe.
func (p *peer) startProbe(now time.Duration, factor int) time.Duration {
	p.probing, p.probedAt = true, now
	if p.failures > 0 {
		return extend(retryTimeout, max(factor, p.report.Factor))
	}
	return extend(probeTimeout, max(factor, p.report.Factor))
}

// endProbe records an outcome.
func (p *peer) endProbe(now time.Duration, result outcome, factor int) {
	// All peers are probed at the same instants, which wakes the process less often, and reveals
	// the faulty links of one node together.
	p.probing = false
	p.probeAt = now - now%probeInterval + probeInterval
	switch result {
	case passed, passedConcerned:
		p.failures, p.lost, p.losesLarge = 0, passed, false
		return
	case lostTo, lostFrom:
		// A later failure to connect does not replace this, because a TLS handshake is large too.
		p.lost = result
	}
	if p.failures++; p.failures == 1 {
		p.failingSince = p.probedAt
	}
	if p.fresh(now, factor) {
		p.probeAt = p.probedAt + retryInterval
	}
}

// confirm updates the faults. own is this node's report, and sending says whether this node sends a
// report every reportInterval.
func (p *peer) confirm(now time.Duration, own *report, sending bool) {
	factor := max(own.Factor, p.report.Factor)
	if now-p.writtenAt >= extend(forgetAfter, factor) {
		p.losesLarge, p.losesAll, p.lost = false, false, passed
	}
	// A joining node rejects the connections of members that it does not know yet.
	if !p.fresh(now, own.Factor) || !slices.Contains(p.report.Peers, own.Node) {
		p.noReportSince = 0
		return
	}
	steadySince := max(now-own.Steady, p.writtenAt-p.report.Steady)

	switch {
	case slices.Contains(p.report.Reachable, own.Node):
		p.noReportSince, p.losesAll = 0, false
	case !sending:
		p.noReportSince = 0
	case p.noReportSince == 0:
		p.noReportSince = now
	case p.writtenAt-max(p.noReportSince, steadySince) >= extend(noReportMin, factor):
		p.losesAll = true
	}

	// A probe that is still running may yet pass.
	if since := max(p.failingSince, steadySince); p.lost != passed && p.failures >= failuresMin && !p.probing {
		ranMeanwhile := p.writtenAt-since >= extend(probeTimeout, factor)
		p.losesLarge = p.losesLarge || (ranMeanwhile && now-since >= extend(lostMin, factor))
	}
}

// faults returns the confirmed faults of the link between this node and the peer.
func (p *peer) faults(self uint64) []fault {
	switch {
	case p.losesAll:
		return []fault{{From: self, To: p.id}}
	case p.losesLarge && p.lost == lostFrom:
		return []fault{{From: p.id, To: self, Large: true}}
	case p.losesLarge:
		return []fault{{From: self, To: p.id, Large: true}}
	}
	return nil
}
