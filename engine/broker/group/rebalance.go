package group

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// rebalanceOrComplete starts a rebalance, or tries to complete the join phase that is in progress.
func (s *Groups) rebalanceOrComplete(g *group, why string) {
	if g.state == PreparingRebalance {
		s.maybeCompleteJoin(g)
		return
	}
	s.prepareRebalance(g, why)
}

// prepareRebalance starts the join phase. An empty group waits for more members to arrive
// (group.initial.rebalance.delay.ms). Any other group waits until all members have rejoined or the
// longest rebalance timeout has expired.
func (s *Groups) prepareRebalance(g *group, why string) {
	if g.state == CompletingRebalance {
		s.dropAssignment(g, kerr.RebalanceInProgress)
	}
	g.pendingSync, g.syncAt = nil, 0
	g.initial = g.state == Empty
	g.transition(s.now, PreparingRebalance)
	s.event(Rebalancing, g, len(g.members), "%s", why)
	if g.initial {
		g.joiners = false
		g.delay = s.settings.InitialDelay
		g.remaining = max(g.rebalanceTimeout()-g.delay, 0)
		s.joinBy(g, g.delay)
		return
	}
	if g.allJoined() {
		s.completeJoin(g)
		return
	}
	s.joinBy(g, g.rebalanceTimeout())
}

func (s *Groups) joinBy(g *group, in time.Duration) {
	g.joinAt = s.now.Mono + in
	s.wakeAt(g, g.joinAt)
}

// maybeCompleteJoin ends the join phase if all members have joined. The initial rebalance of an
// empty group always waits for its delay, because more members may arrive.
func (s *Groups) maybeCompleteJoin(g *group) {
	if g.state == PreparingRebalance && !g.initial && g.allJoined() {
		s.completeJoin(g)
	}
}

// extendInitialDelay is called when an empty group's initial rebalance delay has elapsed. It waits
// for another delay if members joined during the last one and the rebalance timeout allows it.
// Otherwise it ends the join phase (tryCompleteInitialRebalanceElseSchedule).
func (s *Groups) extendInitialDelay(g *group) {
	if !g.joiners || g.remaining == 0 {
		s.completeJoin(g)
		return
	}
	g.joiners = false
	last := g.delay
	g.delay = min(s.settings.InitialDelay, g.remaining)
	g.remaining = max(g.remaining-last, 0)
	s.joinBy(g, g.delay)
}

// completeJoin starts the next generation and responds to the waiting JoinGroup requests. Dynamic
// members that did not rejoin are removed. Static members stay until their sessions expire.
func (s *Groups) completeJoin(g *group) {
	g.joinAt, g.initial = 0, false
	for i := 0; i < len(g.members); {
		if m := g.members[i]; m.join == 0 && m.instance == nil {
			s.removeMember(g, m)
			continue
		}
		i++
	}
	if len(g.members) > 0 && !g.electJoined() {
		// Only static members are left, and none has rejoined, so no member can be the leader. Wait
		// for another rebalance timeout.
		s.joinBy(g, max(g.rebalanceTimeout(), time.Millisecond))
		return
	}
	g.nextGeneration(s.now)
	if g.state == Empty {
		s.event(Emptied, g, 0, "")
		s.writeGroup(g)
		return
	}
	s.event(Stabilized, g, len(g.members), "")
	g.pendingSync = make(map[string]struct{}, len(g.members))
	for _, m := range g.members {
		if m.join != 0 {
			s.respondToJoin(g, m, m.join, 0)
			m.join = 0
			g.awaitingJoin--
		}
		s.keepAlive(g, m, m.session)
		m.isNew = false
		g.pendingSync[m.id] = struct{}{}
	}
	g.syncAt = s.now.Mono + max(g.rebalanceTimeout(), time.Millisecond)
	s.wakeAt(g, g.syncAt)
}

// dropAssignment clears the members' assignments, and fails their waiting SyncGroup requests with
// err.
func (s *Groups) dropAssignment(g *group, err *kerr.Error) {
	for _, m := range g.members {
		m.assignment = nil
		s.resize(g, m)
		if m.sync != 0 {
			s.reply(m.sync, 0, &SyncResponse{Outcome: Outcome{err}})
			m.sync = 0
			s.keepAlive(g, m, m.session)
		}
	}
}

// keepAlive restarts a member's session timer.
func (s *Groups) keepAlive(g *group, m *member, session time.Duration) {
	m.deadline = s.now.Mono + session
	s.wakeAt(g, m.deadline)
}

// fire handles a group's expired deadlines.
func (s *Groups) fire(g *group) {
	if g.served != nil {
		serving{s}.expireServed(g)
		return
	}
	for id, t := range g.pendingJoin {
		if t <= s.now.Mono {
			s.dropPending(g, id)
			s.maybeCompleteJoin(g)
		}
	}
	s.expireSessions(g)
	if g.joinAt != 0 && g.joinAt <= s.now.Mono {
		if g.initial {
			s.extendInitialDelay(g)
		} else {
			s.completeJoin(g)
		}
	}
	if g.syncAt != 0 && g.syncAt <= s.now.Mono {
		s.expireSync(g)
	}
	s.dropUnused(g)
}

// expireSessions removes the members whose sessions have expired. A member that is waiting for a
// JoinGroup or SyncGroup response counts as alive, unless that is its first JoinGroup.
func (s *Groups) expireSessions(g *group) {
	var expired []*member
	for _, m := range g.members {
		if m.deadline == 0 || m.deadline > s.now.Mono {
			continue
		}
		m.deadline = 0
		if m.isNew || !m.waits() {
			expired = append(expired, m)
		}
	}
	for _, m := range expired {
		if g.member[m.id] != m {
			continue // removing an earlier member in this loop caused a rebalance that removed m
		}
		s.event(MemberExpired, g, len(g.members)-1, "member %s", m.id)
		s.evict(g, m)
		s.afterLeaving(g, "session of "+m.id+" expired")
	}
}

// evict removes a member and fails its waiting JoinGroup or SyncGroup request with
// UNKNOWN_MEMBER_ID, so that a client that is still alive joins again.
func (s *Groups) evict(g *group, m *member) {
	if m.join != 0 {
		s.reply(m.join, 0, &JoinResponse{Outcome: Outcome{kerr.UnknownMemberID}, Generation: -1})
	}
	if m.sync != 0 {
		s.reply(m.sync, 0, &SyncResponse{Outcome: Outcome{kerr.UnknownMemberID}})
		m.sync = 0
	}
	s.removeMember(g, m)
	m.join = 0
}

// afterLeaving rebalances a group that lost members.
func (s *Groups) afterLeaving(g *group, why string) {
	switch g.state {
	case Stable, CompletingRebalance:
		s.prepareRebalance(g, why)
	case PreparingRebalance:
		s.maybeCompleteJoin(g)
	}
}

// expireSync removes the members that joined a generation but never sent SyncGroup
// (expirePendingSync).
func (s *Groups) expireSync(g *group) {
	g.syncAt = 0
	if len(g.pendingSync) == 0 || g.state != CompletingRebalance && g.state != Stable {
		return
	}
	var gone []*member
	for _, m := range g.members {
		if _, pending := g.pendingSync[m.id]; pending {
			gone = append(gone, m)
		}
	}
	for _, m := range gone {
		s.evict(g, m)
	}
	s.prepareRebalance(g, "members did not send SyncGroup in time")
}
