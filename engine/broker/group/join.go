package group

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// join handles JoinGroup (GroupMetadataManager.classicGroupJoinToClassicGroup).
func (s *Groups) join(q *Join) {
	refuse := func(memberID string, err *kerr.Error) {
		s.reply(q.Ticket, 0, &JoinResponse{Outcome: Outcome{err}, MemberID: memberID, Generation: -1})
	}
	if q.Session < s.settings.SessionMin || q.Session > s.settings.SessionMax {
		refuse(q.MemberID, kerr.InvalidSessionTimeout)
		return
	}
	if err := s.checkJoin(q); err != nil {
		refuse(q.MemberID, err)
		return
	}
	if q.Version == 0 {
		q.Rebalance = q.Session
	}
	q.Rebalance = max(q.Rebalance, 0)
	g := s.groups[q.Group]
	if g == nil {
		if q.MemberID != "" {
			refuse(q.MemberID, kerr.UnknownMemberID)
			return
		}
		var err *kerr.Error
		if g, err = s.create(q.Group); err != nil {
			refuse("", err)
			return
		}
	}
	defer s.dropUnused(g)
	if g.served != nil && g.state != Empty {
		serving{s}.joinServed(g, q)
		return
	} else if g.served != nil {
		serving{s}.unserve(g)
	}
	switch {
	case !s.accepts(g, q.MemberID):
		s.rejectJoin(g, q)
	case !g.supports(q.ProtocolType, q.Protocols):
		refuse(q.MemberID, kerr.InconsistentGroupProtocol)
	case q.MemberID == "":
		s.joinNew(g, q)
	default:
		s.joinKnown(g, q)
	}
}

// checkJoin rejects a JoinGroup request if a field is too long to be stored in a log record, or if
// the member would exceed the memory limits.
func (s *Groups) checkJoin(q *Join) *kerr.Error {
	if len(q.ProtocolType) > nameBytesMax || len(q.MemberID) > stringBytesMax || len(q.ClientID) > nameBytesMax ||
		len(q.ClientHost) > nameBytesMax || q.InstanceID != nil && len(*q.InstanceID) > nameBytesMax ||
		len(q.Protocols) > s.limits.ProtocolsMax {
		return kerr.InvalidRequest
	}
	for _, p := range q.Protocols {
		if len(p.Name) > nameBytesMax {
			return kerr.InvalidRequest
		}
	}
	q.Protocols = withoutRepeats(q.Protocols)
	need := int64(memberBytes + protocolsSize(q.Protocols))
	g := s.groups[q.Group]
	if g == nil {
		need += groupBytes
	} else if m := g.member[q.MemberID]; m != nil {
		need -= int64(m.bytes)
	} else if g.served != nil && g.served.members[q.MemberID] != nil {
		need -= int64(g.served.members[q.MemberID].bytes)
	}
	if need > 0 && g != nil && g.bytes-g.offsetBytes+need > s.limits.GroupBytesMax {
		return kerr.GroupMaxSizeReached
	}
	if !MemoryOf(s).admitsMember(g, need) {
		return kerr.GroupMaxSizeReached
	}
	return nil
}

// accepts reports whether group.max.size allows the member to join (Kafka's acceptJoiningMember).
// During the join phase it counts only the members that have rejoined, so that the last to arrive
// are rejected. In other states it counts all members.
func (s *Groups) accepts(g *group, memberID string) bool {
	m := g.member[memberID]
	if m == nil && len(g.members)+len(g.pendingJoin) >= s.limits.MembersMax {
		if _, pending := g.pendingJoin[memberID]; !pending {
			return false
		}
	}
	switch g.state {
	case PreparingRebalance:
		return m != nil && m.join != 0 || g.awaitingJoin < s.settings.MembersMax
	case CompletingRebalance, Stable:
		return m != nil || len(g.members) < s.settings.MembersMax
	}
	return true
}

// rejectJoin rejects a join because the group is full, and removes the member if it was in the
// group.
func (s *Groups) rejectJoin(g *group, q *Join) {
	s.dropPending(g, q.MemberID)
	if m := g.member[q.MemberID]; m != nil {
		s.removeMember(g, m)
	}
	s.reply(q.Ticket, 0, &JoinResponse{Outcome: Outcome{kerr.GroupMaxSizeReached}, Generation: -1})
	s.maybeCompleteJoin(g)
}

// joinNew handles a join without a member id.
func (s *Groups) joinNew(g *group, q *Join) {
	if q.InstanceID != nil {
		id := *q.InstanceID + "-" + q.Unique
		if old := g.static[*q.InstanceID]; old != nil {
			s.replaceStatic(g, old, id, q)
			return
		}
		s.admit(g, id, q)
		return
	}
	id := q.ClientID + "-" + q.Unique
	if q.Version < 4 {
		s.admit(g, id, q)
		return
	}
	// Make the client join again with its id (KIP-394). A client that never returns, for example
	// because its request timed out, then leaves no member behind.
	if g.pendingJoin == nil {
		g.pendingJoin = map[string]time.Duration{}
	}
	deadline := s.now.Mono + q.Session
	g.pendingJoin[id] = deadline
	s.grow(g, pendingBytes+len(id))
	s.wakeAt(g, deadline)
	s.reply(q.Ticket, 0, &JoinResponse{Outcome: Outcome{kerr.MemberIDRequired}, MemberID: id, Generation: -1})
}

// joinKnown handles a join with a member id.
func (s *Groups) joinKnown(g *group, q *Join) {
	if _, pending := g.pendingJoin[q.MemberID]; pending && q.InstanceID == nil {
		s.admit(g, q.MemberID, q)
		return
	}
	if err := g.validate(q.MemberID, q.InstanceID); err != nil {
		s.reply(q.Ticket, 0, &JoinResponse{Outcome: Outcome{err}, MemberID: q.MemberID, Generation: -1})
		return
	}
	m := g.member[q.MemberID]
	switch {
	case g.state == PreparingRebalance:
		s.rejoin(g, m, q, "member rejoined")
	case g.state == CompletingRebalance && m.matches(q.Protocols):
		// The member is retrying because the response to its previous join was lost.
		s.respondToJoin(g, m, q.Ticket, 0)
	case g.state == CompletingRebalance:
		s.rejoin(g, m, q, "member metadata changed")
	case g.state == Stable && g.leader == m.id:
		// The group leader has rejoined a stable group. Always rebalance: this is how a leader
		// reports changes that member metadata does not show, such as new partitions.
		s.rejoin(g, m, q, "leader rejoined")
	case g.state == Stable && !m.matches(q.Protocols):
		s.rejoin(g, m, q, "member metadata changed")
	case g.state == Stable:
		s.respondToJoin(g, m, q.Ticket, s.after(g))
	default:
		s.reply(q.Ticket, 0, &JoinResponse{Outcome: Outcome{kerr.UnknownMemberID}, MemberID: q.MemberID, Generation: -1})
	}
}

// respondToJoin responds to a member's join with the current generation.
func (s *Groups) respondToJoin(g *group, m *member, to Ticket, after uint64) {
	a := &JoinResponse{
		Generation: g.generation, ProtocolType: g.protocolTypeOrNil(), Protocol: g.protocol, Leader: g.leader, MemberID: m.id,
	}
	if g.leader == m.id {
		a.Members = g.joinMembers()
	}
	s.reply(to, after, a)
}

// admit adds a member and rebalances (addMemberThenRebalanceOrCompleteJoin).
func (s *Groups) admit(g *group, id string, q *Join) {
	m := &member{
		id: id, instance: q.InstanceID, clientID: q.ClientID, clientHost: q.ClientHost,
		session: q.Session, rebalance: q.Rebalance, protocols: q.Protocols, isNew: true, join: q.Ticket,
	}
	g.joiners = g.joiners || g.initial
	s.addMember(g, m, q.ProtocolType)
	s.keepAlive(g, m, newMemberJoinTimeout)
	s.rebalanceOrComplete(g, "new member "+id+reason(q.Reason))
}

// rejoin handles a JoinGroup from an existing member: it rebalances the group, and delays the
// response until the join phase ends (Kafka's updateMemberThenRebalanceOrCompleteJoin).
func (s *Groups) rejoin(g *group, m *member, q *Join, why string) {
	s.update(g, m, q)
	s.rebalanceOrComplete(g, why+": "+m.id+reason(q.Reason))
}

// update applies a JoinGroup to an existing member, and holds the response until the join phase
// ends. If an earlier JoinGroup of the member is still waiting, the client has given up on it. The
// earlier request gets an error response, because it may be blocking the client's connection.
func (s *Groups) update(g *group, m *member, q *Join) {
	if m.join != 0 {
		s.reply(m.join, 0, &JoinResponse{Outcome: Outcome{kerr.RebalanceInProgress}, MemberID: m.id, Generation: -1})
	} else if q.Ticket != 0 {
		g.awaitingJoin++
	}
	g.vote(m, -1)
	m.protocols, m.rebalance, m.session, m.join = q.Protocols, q.Rebalance, q.Session, q.Ticket
	g.vote(m, 1)
	s.resize(g, m)
}

// replaceStatic handles a static member that rejoins without its member id, as after a restart. It
// assigns the new member id and fences the old id (KIP-345; Kafka's
// updateStaticMemberThenRebalanceOrCompleteJoin).
func (s *Groups) replaceStatic(g *group, m *member, id string, q *Join) {
	oldID, oldLeader := m.id, g.leader
	if m.join != 0 {
		s.reply(m.join, 0, &JoinResponse{Outcome: Outcome{kerr.FencedInstanceID}, MemberID: oldID, Generation: -1})
		m.join = 0
		g.awaitingJoin--
	}
	if m.sync != 0 {
		s.reply(m.sync, 0, &SyncResponse{Outcome: Outcome{kerr.FencedInstanceID}})
		m.sync = 0
	}
	delete(g.member, oldID)
	m.id, m.isNew = id, false
	g.member[id] = m
	if g.leader == oldID {
		g.leader = id
	}
	if _, ok := g.pendingSync[oldID]; ok {
		delete(g.pendingSync, oldID)
		g.pendingSync[id] = struct{}{}
	}
	s.update(g, m, q)
	s.keepAlive(g, m, m.session)
	switch {
	case g.state == Stable && g.protocol != nil && *g.protocol == g.selectProtocol():
		s.keepGeneration(g, m, oldLeader, q.Version)
	case g.state == Stable:
		s.rebalanceOrComplete(g, "static member "+id+" changed the group's protocol"+reason(q.Reason))
	case g.state == CompletingRebalance:
		// Rebalance again, because the group leader may be computing an assignment for the old
		// member id.
		s.prepareRebalance(g, "static member "+id+" rejoined"+reason(q.Reason))
	default:
		s.maybeCompleteJoin(g)
	}
}

// keepGeneration lets a static member rejoin without a rebalance. It writes a group record with the
// new member id, and the response waits until that record is committed.
//
// If the member is the group leader, it must not compute a new assignment. From JoinGroup version 9
// on, it is told to skip the assignment (KIP-814). With older versions, it is not told that it is
// the leader.
func (s *Groups) keepGeneration(g *group, m *member, oldLeader string, version int16) {
	ticket := m.join
	m.join = 0
	g.awaitingJoin--
	s.writeGroup(g)
	a := &JoinResponse{
		Generation: g.generation, ProtocolType: g.protocolTypeOrNil(), Protocol: g.protocol, Leader: oldLeader, MemberID: m.id,
	}
	if version >= 9 {
		a.Leader = g.leader
		if g.leader == m.id {
			a.Members, a.SkipAssignment = g.joinMembers(), true
		}
	}
	s.reply(ticket, s.after(g), a)
}

func reason(text string) string {
	const shown = 128
	if text == "" {
		return ""
	}
	return "; client reason: " + text[:min(len(text), shown)]
}
