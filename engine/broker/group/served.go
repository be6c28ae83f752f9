package group

import (
	"maps"
	"slices"
	"time"

	"cairn/engine/broker/group/assign"

	"github.com/twmb/franz-go/pkg/kerr"
)

// served is the state of a consumer-protocol group, whose assignment the coordinator computes
// (KIP-848). Members report their subscriptions and owned partitions in heartbeats, and the
// responses carry their new assignments. There is no group-wide synchronization barrier.
//
// The group epoch increases whenever members, subscriptions or topics change. The assignor then
// computes a new target assignment, and each member converges on it independently (see reconcile).
//
// Invariants: the owners map gives the member for every partition that is assigned or being
// revoked. The static map holds the members that have an instance id.
type served struct {
	epoch    int32 // the group epoch
	assigned int32 // the group epoch for which the target assignment was computed
	hash     int64 // hash of the subscribed topics' ids and partition counts
	version  int64 // the Topics.Version of the topic list from which hash was computed

	members map[string]*consumer
	static  map[string]*consumer
	target  map[string][]assign.Partition // sorted partitions, by member id
	owners  map[assign.Partition]string
	// patterns maps the members' regular expressions to the topics that they match.
	patterns map[string]*pattern
}

// serving is a wrapper of Groups that holds the methods for consumer-protocol groups (KIP-848).
type serving struct{ *Groups }

func newServed() *served {
	return &served{
		epoch: 1, members: map[string]*consumer{}, static: map[string]*consumer{}, target: map[string][]assign.Partition{},
		owners: map[assign.Partition]string{}, patterns: map[string]*pattern{},
	}
}

// serve converts a new or empty group to the consumer protocol. It drops the member ids that were
// issued but not yet used (KIP-394), because a consumer-protocol group accepts any id with which a
// client joins.
func (s serving) serve(g *group) {
	for id := range g.pendingJoin {
		s.dropPending(g, id)
	}
	if g.persisted {
		s.write(g, Record{Key: groupKey(g.id)})
		g.persisted = false
	}
	g.served, g.protocolType, g.protocol, g.generation, g.leader = newServed(), "consumer", nil, 0, ""
	g.topics, g.topicsKnown = nil, true
}

// beat handles ConsumerGroupHeartbeat (GroupMetadataManager.consumerGroupHeartbeat).
func (s serving) beat(q *Beat) {
	a := &BeatResponse{MemberID: q.MemberID, Epoch: q.Epoch}
	g, err := s.servedGroup(q)
	if err == nil && q.Epoch < 0 {
		err = s.leaveConsumer(g, q)
	} else if err == nil {
		err = s.serveMember(g, q, a)
	}
	if err != nil {
		refusal := Refuse(q, err).(*BeatResponse)
		if s.refused {
			refusal.Message = memoryFull
		}
		s.reply(q.Ticket, 0, refusal)
		if g != nil {
			s.dropUnused(g)
		}
		return
	}
	s.reply(q.Ticket, s.after(g), a)
}

// servedGroup returns the group of a heartbeat. For a joining member, it creates the group or
// converts a classic group if necessary.
func (s serving) servedGroup(q *Beat) (*group, *kerr.Error) {
	if err := q.check(); err != nil {
		return nil, err
	}
	g := s.groups[q.Group]
	switch {
	case g != nil && g.served != nil:
		return g, nil
	case q.Epoch != 0:
		return nil, kerr.GroupIDNotFound
	case g == nil:
		var err *kerr.Error
		if g, err = s.create(q.Group); err != nil {
			return nil, err
		}
		s.serve(g)
		return g, nil
	case g.state == Empty:
		s.serve(g)
		return g, nil
	}
	if err := s.admitsMember(g, len(g.members), q); err != nil {
		return g, err
	}
	return g, s.upgrade(g)
}

// admitsMember returns an error if a group with the given number of members cannot accept another.
func (s serving) admitsMember(g *group, members int, q *Beat) *kerr.Error {
	switch {
	case members >= min(s.settings.ConsumersMax, s.limits.MembersMax):
		return kerr.GroupMaxSizeReached
	case !MemoryOf(s.Groups).admitsMember(g, q.size()):
		return kerr.GroupMaxSizeReached
	}
	return nil
}

func (s serving) serveMember(g *group, q *Beat, a *BeatResponse) *kerr.Error {
	v := g.served
	if old := v.members[q.MemberID]; old == nil {
		if err := s.admitsMember(g, len(v.members), q); err != nil {
			return err
		}
	} else if !MemoryOf(s.Groups).admitsMember(g, q.size()-int64(old.bytes)) {
		return kerr.GroupMaxSizeReached
	}
	m, err := s.servedMember(g, q)
	if err != nil {
		return err
	}
	before := m.has
	changed, resubscribed := m.update(q)
	if changed {
		s.write(g, Record{Key: memberKey(consumerRecord, g.id, m.id), Value: m.marshal()})
	}
	if resubscribed {
		s.forgetPatterns(g)
	}
	s.match(g, m, q.Sees)
	s.advance(g, resubscribed || v.target[m.id] == nil)
	s.reconcile(g, m, q.Owned, q.OwnedKnown)
	own := s.settings.consumers(g.id)
	m.deadline = s.now.Mono + own.Session
	s.wakeAt(g, m.deadline)
	a.MemberID, a.Epoch, a.Interval = m.id, m.epoch, own.Heartbeat
	a.Assigned = q.Epoch == 0 || q.whole() || !samePartitions(before, m.has)
	if a.Assigned {
		a.Partitions = slices.SortedFunc(maps.Keys(m.has), assign.Partition.Compare)
	}
	return nil
}

func samePartitions(a, b map[assign.Partition]int32) bool {
	return maps.EqualFunc(a, b, func(int32, int32) bool { return true })
}

// servedMember returns the member that sent a ConsumerGroupHeartbeat, and creates the member if it
// is joining. A member with a wrong epoch is fenced, and must revoke all partitions and rejoin. As
// an exception, a member's previous epoch is still accepted, in case the response to its last
// heartbeat was lost.
func (s serving) servedMember(g *group, q *Beat) (*consumer, *kerr.Error) {
	v := g.served
	m := v.members[q.MemberID]
	if q.InstanceID != nil {
		old := v.static[*q.InstanceID]
		switch {
		case q.Epoch == 0 && old != nil && old.classic == nil && old.epoch != staticLeaveEpoch:
			return nil, kerr.UnreleasedInstanceID
		case q.Epoch == 0 && old != nil:
			return s.replaceConsumer(g, old, q.MemberID), nil
		case q.Epoch != 0 && old == nil:
			return nil, kerr.UnknownMemberID
		case q.Epoch != 0 && old.id != q.MemberID:
			return nil, kerr.FencedInstanceID
		}
	}
	switch {
	case m == nil && q.Epoch != 0:
		return nil, kerr.UnknownMemberID
	case m == nil:
		return s.addConsumer(g, &consumer{id: q.MemberID, instance: q.InstanceID}), nil
	case q.Epoch > m.epoch, q.Epoch != 0 && q.Epoch < m.epoch && (q.Epoch != m.previous || !q.OwnedKnown || !m.hasAll(q.Owned)):
		return nil, kerr.FencedMemberEpoch
	}
	return m, nil
}

// addConsumer adds a member to a consumer-protocol group.
func (s serving) addConsumer(g *group, m *consumer) *consumer {
	v := g.served
	v.members[m.id] = m
	if m.instance != nil {
		v.static[*m.instance] = m
	}
	if g.state == Empty {
		g.transition(s.now, Stable)
	}
	return m
}

// replaceConsumer replaces a static member that has rejoined under a new member id. The new member
// inherits the old member's assignment.
func (s serving) replaceConsumer(g *group, old *consumer, id string) *consumer {
	v := g.served
	m := *old
	m.id, m.epoch, m.previous, m.bytes = id, 0, 0, 0
	target := v.target[old.id]
	s.removeConsumer(g, old)
	s.addConsumer(g, &m)
	v.target[id] = target
	s.setPartitions(g, &m, m.has, m.gives)
	s.write(g, Record{Key: memberKey(targetRecord, g.id, id), Value: marshalTarget(target)})
	return &m
}

// removeConsumer removes a member from memory and writes its tombstones.
func (s serving) removeConsumer(g *group, m *consumer) {
	v := g.served
	for _, kind := range []int16{currentRecord, targetRecord, consumerRecord} {
		s.write(g, Record{Key: memberKey(kind, g.id, m.id)})
	}
	s.setPartitions(g, m, nil, nil)
	delete(v.members, m.id)
	delete(v.target, m.id)
	if m.instance != nil && v.static[*m.instance] == m {
		delete(v.static, *m.instance)
	}
	s.grow(g, -m.bytes)
}

// setPartitions sets a member's assigned partitions (has) and those that it must revoke (gives). It
// also updates the group's map from partition to member.
func (s serving) setPartitions(g *group, m *consumer, has, gives map[assign.Partition]int32) {
	owners := g.served.owners
	for _, old := range []map[assign.Partition]int32{m.has, m.gives} {
		for p := range old {
			if owners[p] == m.id {
				delete(owners, p)
			}
		}
	}
	m.has, m.gives = has, gives
	for _, now := range []map[assign.Partition]int32{has, gives} {
		for p := range now {
			owners[p] = m.id
		}
	}
	n := m.size()
	s.grow(g, n-m.bytes)
	m.bytes = n
}

// leaveConsumer handles a heartbeat with which a member leaves. A static member that leaves
// temporarily keeps its partitions.
func (s serving) leaveConsumer(g *group, q *Beat) *kerr.Error {
	v := g.served
	m := v.members[q.MemberID]
	if q.InstanceID != nil {
		old := v.static[*q.InstanceID]
		if old != nil && old.id != q.MemberID {
			return kerr.FencedInstanceID
		}
		m = old
	}
	switch {
	case m == nil:
		return kerr.UnknownMemberID
	case q.Epoch == staticLeaveEpoch:
		has := make(map[assign.Partition]int32, len(m.has))
		for p := range m.has {
			has[p] = 0
		}
		m.previous, m.epoch, m.state, m.revokeBy = m.epoch, staticLeaveEpoch, settled, 0
		s.setPartitions(g, m, has, nil)
		s.writeCurrent(g, m)
	default:
		s.removeAndReassign(g, m)
	}
	return nil
}

// removeAndReassign removes members and reassigns their partitions to the others.
func (s serving) removeAndReassign(g *group, gone ...*consumer) {
	v := g.served
	// Write the new group epoch before the members' tombstones. If a power cut loses some of the
	// later records, the new epoch still forces a new assignment, so no partition is left
	// unassigned.
	s.write(g, Record{Key: memberKey(epochRecord, g.id), Value: marshalEpoch(v.epoch+1, 0)})
	for _, m := range gone {
		s.removeConsumer(g, m)
	}
	s.forgetPatterns(g)
	if len(v.members) == 0 {
		g.transition(s.now, Empty)
		s.event(Emptied, g, 0, "")
	}
	if s.downgrade(g) {
		return
	}
	s.advance(g, true)
}

// advance bumps the group epoch if the argument changed is true, or if the subscribed topics or
// their partition counts have changed. If the target assignment is then older than the group epoch,
// advance computes a new one.
func (s serving) advance(g *group, changed bool) {
	v := g.served
	topics := s.settings.topics()
	if changed || v.version != topics.Version() {
		reads := g.topics
		if changed || v.version == 0 {
			reads = g.read()
		}
		hash := HashOf(topics, reads)
		g.topics, v.version = reads, topics.Version()
		if changed = changed || hash != v.hash; changed {
			v.epoch++
			v.hash = hash
			g.persisted = true
			s.write(g, Record{Key: memberKey(epochRecord, g.id), Value: marshalEpoch(v.epoch, v.hash)})
			s.event(Rebalancing, g, len(v.members), "epoch %d", v.epoch)
		}
	}
	if v.assigned < v.epoch {
		s.computeTarget(g, topics)
	}
}

// read returns the topics that any member subscribes to.
func (g *group) read() map[string]struct{} {
	all := map[string]struct{}{}
	for _, m := range g.served.members {
		for _, topic := range m.topics {
			all[topic] = struct{}{}
		}
	}
	for _, p := range g.served.patterns {
		maps.Copy(all, p.topics)
	}
	return all
}

// computeTarget runs the assignor to compute the target assignment for the current epoch.
func (s serving) computeTarget(g *group, topics Topics) {
	v := g.served
	var members []assign.Member
	var last *consumer
	for _, id := range inOrder(v.members) {
		m := v.members[id]
		one := assign.Member{ID: id, Had: v.target[id]}
		if m.instance != nil {
			one.Instance = *m.instance
		}
		// Reuse the previous member's topic list if possible: usually all members have the same
		// subscription.
		if last != nil && last.pattern == m.pattern && slices.Equal(last.topics, m.topics) {
			one.Topics = members[len(members)-1].Topics
		} else {
			for topic := range v.reads(m) {
				if id, ok := topics.ID(topic); ok {
					one.Topics = append(one.Topics, id)
				}
			}
		}
		members, last = append(members, one), m
	}
	for i, target := range assign.ByName(g.assignor())(members, topics.Partitions) {
		if id := members[i].ID; !slices.Equal(target, v.target[id]) || v.target[id] == nil {
			v.target[id] = append([]assign.Partition{}, target...)
			s.write(g, Record{Key: memberKey(targetRecord, g.id, id), Value: marshalTarget(target)})
		}
	}
	v.assigned = v.epoch
	s.write(g, Record{Key: memberKey(assignedRecord, g.id), Value: marshalAssigned(v.assigned, s.now.Wall)})
}

// assignor returns the assignor that most members prefer.
func (g *group) assignor() string {
	votes := map[string]int{}
	for _, m := range g.served.members {
		votes[m.assignor]++
	}
	best := assign.Names[0]
	for _, name := range assign.Names {
		if votes[name] > votes[best] {
			best = name
		}
	}
	return best
}

// expireServed removes the members whose sessions have expired, or that did not revoke their
// partitions or rejoin in time.
func (s serving) expireServed(g *group) {
	var gone []*consumer
	for _, id := range inOrder(g.served.members) {
		m := g.served.members[id]
		if due := func(t time.Duration) bool { return t != 0 && t <= s.now.Mono }; due(m.deadline) || due(m.revokeBy) || due(m.joinBy) {
			s.event(MemberExpired, g, len(g.served.members)-1, "member %s", m.id)
			gone = append(gone, m)
		}
	}
	if len(gone) > 0 {
		s.removeAndReassign(g, gone...)
	}
}
