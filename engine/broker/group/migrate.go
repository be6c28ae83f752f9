package group

import (
	"encoding/binary"
	"slices"
	"time"

	"cairn/engine/broker/group/assign"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Online migration between the classic protocol and the consumer protocol (KIP-848). The first
// member that uses the consumer protocol upgrades the group. Classic members keep using JoinGroup
// and SyncGroup, but the coordinator computes their assignments and there is no group leader. When
// the last consumer-protocol member leaves, the group is downgraded to a classic group.

// classic is the extra state of a member that uses the classic protocol in a consumer-protocol
// group.
type classic struct {
	session   time.Duration
	protocols []Protocol
}

// upgrade converts a non-empty classic group to a consumer-protocol group
// (ConsumerGroup.fromClassicGroup). It fails if the assignments contain user data from a custom
// assignor, which would be lost.
func (s serving) upgrade(g *group) *kerr.Error {
	if !s.settings.Migrates.Up || !g.consumer() {
		return kerr.GroupIDNotFound
	}
	// Select the protocol here, because g.protocol is not set before the first generation.
	topics, protocol := s.settings.topics(), g.selectProtocol()
	var members []*consumer
	for _, old := range g.members {
		m := &consumer{
			id: old.id, instance: old.instance, clientID: old.clientID, clientHost: old.clientHost, rebalance: old.rebalance,
			epoch: g.generation, previous: g.generation, has: map[assign.Partition]int32{}, classic: &classic{session: old.session, protocols: old.protocols},
		}
		read := map[string]struct{}{}
		assigned, ok := parseAssignment(old.assignment)
		if !ok || !subscription(old.metadata(protocol), read) {
			return kerr.GroupIDNotFound
		}
		m.topics = inOrder(read)
		// A rebalance in progress clears the assignment, but a cooperative member still owns its
		// partitions. Read them from its subscription metadata.
		if len(assigned) == 0 {
			assigned, _ = ownedIn(old.metadata(protocol))
		}
		for _, p := range assigned {
			if id, there := topics.ID(p.Name); there {
				m.has[assign.Partition{Topic: id, Number: p.Number}] = g.generation
			}
		}
		members = append(members, m)
	}
	for _, m := range g.members {
		if m.join != 0 {
			s.reply(m.join, 0, &JoinResponse{Outcome: Outcome{kerr.RebalanceInProgress}, MemberID: m.id, Generation: -1})
		}
		if m.sync != 0 {
			s.reply(m.sync, 0, &SyncResponse{Outcome: Outcome{kerr.RebalanceInProgress}})
		}
		m.join, m.sync = 0, 0
	}
	g.awaitingJoin, g.joinAt, g.syncAt, g.initial = 0, 0, 0, false
	epoch := g.generation
	s.clearMembers(g)
	s.serve(g)
	v := g.served
	v.epoch, v.assigned, g.persisted = epoch, epoch, true
	// Write the records with the group epoch and the assignment epoch first. If a power cut then
	// loses the remaining records, the group's epoch is still not reset.
	s.write(g, Record{Key: memberKey(epochRecord, g.id), Value: marshalEpoch(epoch, 0)})
	s.write(g, Record{Key: memberKey(assignedRecord, g.id), Value: marshalAssigned(epoch, s.now.Wall)})
	for _, m := range members {
		s.addConsumer(g, m)
		s.setPartitions(g, m, m.has, nil)
		for p := range m.has {
			v.target[m.id] = append(v.target[m.id], p)
		}
		slices.SortFunc(v.target[m.id], assign.Partition.Compare)
		m.deadline = s.now.Mono + m.classic.session
		s.wakeAt(g, m.deadline)
		s.write(g, Record{Key: memberKey(consumerRecord, g.id, m.id), Value: m.marshal()})
		s.write(g, Record{Key: memberKey(targetRecord, g.id, m.id), Value: marshalTarget(v.target[m.id])})
		s.writeCurrent(g, m)
	}
	return nil
}

// downgrade converts a consumer-protocol group to a classic group if all its members use the
// classic protocol, and starts a rebalance (Kafka's ClassicGroup.fromConsumerGroup). It reports
// whether it converted the group.
func (s serving) downgrade(g *group) bool {
	v := g.served
	if len(v.members) == 0 || !s.settings.Migrates.Down || len(v.members) > s.settings.MembersMax || g.bytes-g.offsetBytes > s.limits.GroupBytesMax {
		return false
	}
	var members []*member
	for _, id := range inOrder(v.members) {
		m := v.members[id]
		if m.classic == nil {
			return false
		}
		members = append(members, &member{
			id: id, instance: m.instance, clientID: m.clientID, clientHost: m.clientHost, session: m.classic.session, rebalance: m.rebalance,
			protocols: m.classic.protocols, assignment: s.assignmentOf(m.has, m.gives),
		})
	}
	epoch := v.epoch
	s.unserve(g)
	for _, m := range members {
		s.addMember(g, m, "consumer")
		s.keepAlive(g, m, m.session)
	}
	protocol := g.selectProtocol()
	g.protocol = &protocol
	g.transition(s.now, Stable)
	g.subscribe()
	// The current assignment omits the partitions of the members that left, so members must not
	// keep using it if the coordinator restarts before the rebalance completes. Write the group
	// record with a much higher generation, which no member has or will get from that rebalance.
	// After a restart, no member's generation matches the record, so all members have to rejoin.
	g.generation = epoch + 1<<10
	s.writeGroup(g)
	g.generation = epoch
	s.prepareRebalance(g, "the last consumer-protocol member left")
	return true
}

// unserve removes a group's consumer-protocol state from memory and from the log. Its offsets
// remain.
func (s serving) unserve(g *group) {
	v := g.served
	for _, id := range inOrder(v.members) {
		s.removeConsumer(g, v.members[id])
	}
	s.forgetPatterns(g)
	for _, kind := range []int16{assignedRecord, epochRecord} {
		s.write(g, Record{Key: memberKey(kind, g.id)})
	}
	g.served, g.persisted, g.state = nil, false, Empty
}

// joinServed handles JoinGroup for a consumer-protocol group (classicGroupJoinToConsumerGroup).
func (s serving) joinServed(g *group, q *Join) {
	v := g.served
	refuse := func(err *kerr.Error) {
		s.reply(q.Ticket, 0, &JoinResponse{Outcome: Outcome{err}, MemberID: q.MemberID, Generation: -1})
	}
	read, owned, ok := map[string]struct{}{}, []NamedPartition(nil), false
	if len(q.Protocols) > 0 {
		owned, ok = ownedIn(q.Protocols[0].Metadata)
		ok = subscription(q.Protocols[0].Metadata, read) && ok
	}
	switch {
	case q.ProtocolType != "consumer", !ok, !v.shares(q):
		refuse(kerr.InconsistentGroupProtocol)
		return
	case v.members[q.MemberID] == nil && len(v.members) >= min(s.settings.ConsumersMax, s.limits.MembersMax):
		refuse(kerr.GroupMaxSizeReached)
		return
	}
	id := q.MemberID
	if id == "" {
		if id = q.Unique; q.InstanceID == nil && q.Version >= 4 {
			s.reply(q.Ticket, 0, &JoinResponse{Outcome: Outcome{kerr.MemberIDRequired}, MemberID: id, Generation: -1})
			return
		}
	}
	m := v.members[id]
	if q.InstanceID != nil {
		switch old := v.static[*q.InstanceID]; {
		case old != nil && old.id != id && q.MemberID != "":
			refuse(kerr.FencedInstanceID)
			return
		case old == nil && q.MemberID != "":
			refuse(kerr.UnknownMemberID)
			return
		case old != nil && old.id != id:
			m = s.replaceConsumer(g, old, id)
		}
	}
	if m == nil {
		m = s.addConsumer(g, &consumer{id: id, instance: q.InstanceID})
	}
	topics := inOrder(read)
	resubscribed := !slices.Equal(topics, m.topics) || m.pattern != "" || v.target[id] == nil
	m.topics, m.pattern, m.assignor, m.clientID, m.clientHost, m.rebalance = topics, "", "", q.ClientID, q.ClientHost, q.Rebalance
	m.classic, m.revokeBy = &classic{session: q.Session, protocols: q.Protocols}, 0
	s.write(g, Record{Key: memberKey(consumerRecord, g.id, id), Value: m.marshal()})
	s.forgetPatterns(g)
	if s.downgrade(g) { // this member was the last on the consumer protocol, so the group is now classic
		s.rejoin(g, g.member[id], q, "the last consumer-protocol member rejoined with the classic protocol")
		return
	}
	s.advance(g, resubscribed)
	var has []assign.Partition
	for _, p := range owned {
		if topic, there := s.settings.topics().ID(p.Name); there {
			has = append(has, assign.Partition{Topic: topic, Number: p.Number})
		}
	}
	s.reconcile(g, m, has, true)
	m.deadline, m.joinBy = s.now.Mono+q.Session, s.now.Mono+max(q.Rebalance, q.Session)
	s.wakeAt(g, min(m.deadline, m.joinBy))
	kind := "consumer"
	s.reply(q.Ticket, s.after(g), &JoinResponse{Generation: m.epoch, ProtocolType: &kind, Protocol: &m.classic.protocols[0].Name, MemberID: id})
}

// shares reports whether the joining member has a protocol that all other classic members support.
func (v *served) shares(q *Join) bool {
	return slices.ContainsFunc(q.Protocols, func(p Protocol) bool {
		for _, m := range v.members {
			if m.classic != nil && m.id != q.MemberID && !slices.ContainsFunc(m.classic.protocols, func(o Protocol) bool { return o.Name == p.Name }) {
				return false
			}
		}
		return true
	})
}

// classicMember looks up and validates the sender of a classic-protocol request
// (validateConsumerGroupMember).
func (g *group) classicMember(id string, instance *string) (*consumer, *kerr.Error) {
	m := g.served.members[id]
	if instance != nil {
		old := g.served.static[*instance]
		if old != nil && old.id != id {
			return nil, kerr.FencedInstanceID
		}
		m = old
	}
	if m == nil || m.classic == nil {
		return nil, kerr.UnknownMemberID
	}
	return m, nil
}

// syncServed handles SyncGroup for a consumer-protocol group.
func (s serving) syncServed(g *group, q *Sync) {
	m, err := g.classicMember(q.MemberID, q.InstanceID)
	switch {
	case err != nil:
	case q.Generation != m.epoch:
		err = kerr.IllegalGeneration
	case q.ProtocolType != nil && *q.ProtocolType != "consumer" || q.Protocol != nil && *q.Protocol != m.classic.protocols[0].Name:
		err = kerr.InconsistentGroupProtocol
	case g.served.assigned > m.epoch && m.state != revoking:
		err = kerr.RebalanceInProgress
	}
	if err != nil {
		s.reply(q.Ticket, 0, &SyncResponse{Outcome: Outcome{err}})
		return
	}
	m.joinBy = 0
	m.deadline = s.now.Mono + m.classic.session
	s.wakeAt(g, m.deadline)
	kind := "consumer"
	s.reply(q.Ticket, s.after(g), &SyncResponse{ProtocolType: &kind, Protocol: &m.classic.protocols[0].Name, Assignment: s.assignmentOf(m.has)})
}

// heartbeatServed handles a classic Heartbeat request for a consumer-protocol group. If the member
// has partitions to revoke or to receive, the response tells it to rejoin.
func (s serving) heartbeatServed(g *group, q *Heartbeat) {
	m, err := g.classicMember(q.MemberID, q.InstanceID)
	if err == nil && q.Generation != m.epoch {
		err = kerr.IllegalGeneration
	}
	if err == nil {
		m.deadline = s.now.Mono + m.classic.session
		if m.epoch < g.served.assigned || m.state == revoking || m.state == waiting && g.served.targetReleased(m) {
			err = kerr.RebalanceInProgress
			if m.joinBy == 0 {
				m.joinBy = s.now.Mono + m.rebalance
				s.wakeAt(g, m.joinBy)
			}
		}
		s.wakeAt(g, m.deadline)
	}
	s.reply(q.Ticket, 0, &HeartbeatResponse{Outcome{err}})
}

// leaveServed handles LeaveGroup for a consumer-protocol group. It accepts members of either
// protocol, because admin tools also send LeaveGroup to remove members.
func (s serving) leaveServed(g *group, q *Leave) {
	a := &LeaveResponse{Members: make([]LeftMember, len(q.Members))}
	var gone []*consumer
	for i, l := range q.Members {
		a.Members[i] = LeftMember{MemberID: l.MemberID, InstanceID: l.InstanceID}
		m := g.served.members[l.MemberID]
		if l.InstanceID != nil {
			if m = g.served.static[*l.InstanceID]; m != nil && l.MemberID != "" && m.id != l.MemberID {
				a.Members[i].Err = kerr.FencedInstanceID
				continue
			}
		}
		if m == nil || slices.Contains(gone, m) {
			a.Members[i].Err = kerr.UnknownMemberID
			continue
		}
		gone = append(gone, m)
	}
	if len(gone) > 0 {
		s.removeAndReassign(g, gone...)
	}
	s.reply(q.Ticket, s.after(g), a)
}

// assignmentOf encodes a member's partitions for classic clients (ConsumerProtocolAssignment):
//
//	version int16 | array of (topic string | partitions array of int32) | user data nullable bytes
func (s serving) assignmentOf(parts ...map[assign.Partition]int32) []byte {
	byName := map[string][]int32{}
	for _, part := range parts {
		for p := range part {
			if name := s.settings.topics().Name(p.Topic); name != "" {
				byName[name] = append(byName[name], p.Number)
			}
		}
	}
	b := binary.BigEndian.AppendUint32([]byte{0, 0}, uint32(len(byName)))
	for _, name := range inOrder(byName) {
		b = binary.BigEndian.AppendUint32(appendString(b, name), uint32(len(byName[name])))
		slices.Sort(byName[name])
		for _, n := range byName[name] {
			b = binary.BigEndian.AppendUint32(b, uint32(n))
		}
	}
	return append(b, 0xff, 0xff, 0xff, 0xff)
}

// parseAssignment decodes a classic member's assignment (ConsumerProtocolAssignment). It returns
// false if b is malformed or has user data from a custom assignor.
func parseAssignment(b []byte) ([]NamedPartition, bool) {
	if len(b) == 0 {
		return nil, true // the member has joined but not synced
	}
	r := reader{b: b}
	if r.int16() < 0 {
		return nil, false
	}
	all := r.namedPartitions()
	return all, !r.bad && r.int32() <= 0 && !r.bad
}

// ownedIn decodes the owned partitions in a member's subscription metadata. They are present from
// version 1 on, in the same format as in an assignment:
//
//	version int16 | topics array of string | user data nullable bytes | owned partitions
func ownedIn(metadata []byte) ([]NamedPartition, bool) {
	r := reader{b: metadata}
	version := r.int16()
	for range r.count() {
		r.string()
	}
	r.take(int(max(r.int32(), 0)))
	if version < 1 {
		return nil, !r.bad
	}
	all := r.namedPartitions()
	return all, !r.bad
}

// count reads an array length. Every element takes at least one byte, so a length greater than the
// number of remaining bytes is an error.
func (r *reader) count() int {
	n := r.int32()
	if r.bad || int(n) > len(r.b) {
		r.bad, r.b = true, nil
		return 0
	}
	return int(max(n, 0))
}

func (r *reader) namedPartitions() (all []NamedPartition) {
	for range r.count() {
		name := r.string()
		for range r.count() {
			if all = append(all, NamedPartition{Name: name, Partition: assign.Partition{Number: r.int32()}}); r.bad {
				return nil
			}
		}
	}
	return all
}
