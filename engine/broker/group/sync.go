package group

import "github.com/twmb/franz-go/pkg/kerr"

// sync handles SyncGroup (Kafka's classicGroupSyncToClassicGroup). The followers' requests wait
// until the group leader sends the assignment. The assignment is written in the group record, and
// all responses wait until that record is committed.
func (s *Groups) sync(q *Sync) {
	refuse := func(err *kerr.Error) { s.reply(q.Ticket, 0, &SyncResponse{Outcome: Outcome{err}}) }
	g := s.groups[q.Group]
	if g == nil || g.state == Empty {
		refuse(kerr.UnknownMemberID)
		return
	}
	if g.served != nil {
		serving{s}.syncServed(g, q)
		return
	}
	if err := g.validate(q.MemberID, q.InstanceID); err != nil {
		refuse(err)
		return
	}
	switch {
	case q.Generation != g.generation:
		refuse(kerr.IllegalGeneration)
		return
	case differs(q.ProtocolType, &g.protocolType) || differs(q.Protocol, g.protocol):
		refuse(kerr.InconsistentGroupProtocol)
		return
	case g.state == PreparingRebalance:
		refuse(kerr.RebalanceInProgress)
		return
	}
	m := g.member[q.MemberID]
	delete(g.pendingSync, m.id)
	if g.state == Stable {
		s.respondToSync(g, m, q.Ticket)
		return
	}
	if m.sync != 0 { // the client has given up on its earlier SyncGroup
		s.reply(m.sync, 0, &SyncResponse{Outcome: Outcome{kerr.RebalanceInProgress}})
	}
	m.sync = q.Ticket
	assignments := q.Assignments
	q.Assignments = nil // free the memory: the coordinator keeps q until it responds
	if g.leader == m.id {
		s.assign(g, assignments)
	}
}

// assign applies the leader's assignment. Members that it omits get an empty assignment.
func (s *Groups) assign(g *group, assignments []Assignment) {
	var bytes int64
	for _, a := range assignments {
		bytes += int64(len(a.Data))
	}
	grows := bytes
	for _, m := range g.members {
		grows -= int64(len(m.assignment))
	}
	if g.bytes-g.offsetBytes+bytes > s.limits.GroupBytesMax || !MemoryOf(s).admitsMember(g, grows) {
		// The assignment does not fit in the memory limits. Respond with UNKNOWN_SERVER_ERROR, as
		// Kafka does if a group record is too large.
		s.dropAssignment(g, kerr.UnknownServerError)
		s.prepareRebalance(g, "assignment too large")
		return
	}
	byMember := make(map[string][]byte, len(assignments))
	for _, a := range assignments {
		byMember[a.MemberID] = a.Data
	}
	for _, m := range g.members {
		m.assignment = byMember[m.id]
		s.resize(g, m)
	}
	g.transition(s.now, Stable)
	s.writeGroup(g)
	s.event(Assigned, g, len(g.members), "")
	for _, m := range g.members {
		if m.sync != 0 {
			s.respondToSync(g, m, m.sync)
			m.sync = 0
			s.keepAlive(g, m, m.session)
		}
	}
}

func (s *Groups) respondToSync(g *group, m *member, to Ticket) {
	s.reply(to, s.after(g), &SyncResponse{ProtocolType: g.protocolTypeOrNil(), Protocol: g.protocol, Assignment: m.assignment})
}

// differs reports whether a and b are both set and unequal.
func differs(a, b *string) bool { return a != nil && b != nil && *a != *b }

// heartbeat handles Heartbeat (classicGroupHeartbeatToClassicGroup). During the join phase it tells
// the member to rejoin, but still renews its session.
func (s *Groups) heartbeat(q *Heartbeat) {
	g := s.groups[q.Group]
	err := kerr.UnknownMemberID
	if g != nil && g.served != nil {
		serving{s}.heartbeatServed(g, q)
		return
	}
	if g != nil {
		err = g.validate(q.MemberID, q.InstanceID)
	}
	switch {
	case err != nil:
	case q.Generation != g.generation:
		err = kerr.IllegalGeneration
	case g.state == PreparingRebalance:
		err = kerr.RebalanceInProgress
		fallthrough
	default:
		m := g.member[q.MemberID]
		s.keepAlive(g, m, m.session)
	}
	s.reply(q.Ticket, 0, &HeartbeatResponse{Outcome{err}})
}

// leave handles LeaveGroup (classicGroupLeaveToClassicGroup). It immediately removes the listed
// members or pending member ids.
func (s *Groups) leave(q *Leave) {
	a := &LeaveResponse{Members: make([]LeftMember, len(q.Members))}
	g := s.groups[q.Group]
	if g != nil && g.served != nil {
		serving{s}.leaveServed(g, q)
		return
	}
	left, why := false, ""
	for i, l := range q.Members {
		a.Members[i] = LeftMember{MemberID: l.MemberID, InstanceID: l.InstanceID, Err: s.leaveOne(g, l)}
		if a.Members[i].Err == nil {
			left, why = true, l.MemberID+" left"+reason(l.Reason)
		}
	}
	if g == nil {
		s.reply(q.Ticket, 0, a)
		return
	}
	if left {
		switch g.state {
		case Stable, CompletingRebalance:
			s.prepareRebalance(g, why)
		case PreparingRebalance:
			s.maybeCompleteJoin(g)
		}
	}
	s.reply(q.Ticket, s.after(g), a)
	s.dropUnused(g)
}

func (s *Groups) leaveOne(g *group, l Leaver) *kerr.Error {
	if g == nil {
		return kerr.UnknownMemberID
	}
	id := l.MemberID
	if id == "" { // an operator removes a static member
		if l.InstanceID == nil || g.static[*l.InstanceID] == nil {
			return kerr.UnknownMemberID
		}
		id = g.static[*l.InstanceID].id
	} else if _, pending := g.pendingJoin[id]; pending {
		s.dropPending(g, id)
		return nil
	} else if err := g.validate(id, l.InstanceID); err != nil {
		return err
	}
	s.evict(g, g.member[id])
	return nil
}
