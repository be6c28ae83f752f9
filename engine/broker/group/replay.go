package group

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Replay applies one record of the log. Records must be replayed in log order: the latest record of
// a key wins, and a nil value deletes the key. offset is the record's offset, and producer is its
// producer id if it is transactional, or else -1. key and value are borrowed until Replay returns.
//
// A malformed record is skipped with ErrRecord, and a record of an unknown kind is skipped
// silently. Memory limits do not apply, because the log is authoritative.
func (s *Groups) Replay(now Time, offset, producer int64, key, value []byte) error {
	s.now = now
	s.position = max(s.position, offset)
	k, err := parseKey(key)
	if err != nil {
		return err
	}
	switch {
	case k.kind < 0:
		return nil
	case k.kind == 1:
		return s.replayGroup(k.group, value)
	case k.kind > 1:
		return serving{s}.replayServed(k, value)
	}
	return s.replayOffset(k, producer, value)
}

// EndTransaction applies a producer's commit or abort marker.
func (s *Groups) EndTransaction(producer int64, commit bool) { s.endTxn(producer, commit) }

func (s *Groups) replayOffset(k key, producer int64, value []byte) error {
	g := s.groups[k.group]
	if value == nil {
		if g != nil {
			s.drop(g, k.topic, k.partition)
			s.dropPendingTxn(g, k.topic, k.partition)
			s.dropUnused(g)
		}
		return nil
	}
	o, err := parseOffset(value)
	if err != nil {
		return err
	}
	o.position = s.position
	if g == nil {
		g = s.add(k.group) // a group used only to store offsets has no group record
		g.since = -1
	}
	if producer >= 0 {
		s.pendTxn(g, producer, k.topic, k.partition, o)
	} else {
		s.put(g, k.topic, k.partition, o)
	}
	return nil
}

// replayGroup restores a group's state from its record. Its offsets are not affected.
func (s *Groups) replayGroup(id string, value []byte) error {
	g := s.groups[id]
	if value == nil {
		if g != nil && g.served == nil {
			s.clearMembers(g)
			g.persisted, g.protocolType, g.protocol, g.generation, g.since = false, "", nil, 0, -1
			g.subscribe()
			s.dropUnused(g)
		}
		return nil
	}
	v, err := parseGroup(value)
	if err != nil {
		return err
	}
	if len(v.members) > 0 && (v.protocol == nil || v.protocolType == "") {
		return fmt.Errorf("%w: group has members (%d) but no protocol", ErrRecord, len(v.members))
	}
	if g == nil {
		g = s.add(id)
	}
	if g.served != nil {
		s.grow(g, -g.served.bytes())
		g.served = nil
	}
	if len(g.members) > 0 {
		s.clearMembers(g)
	}
	g.leader, g.pendingSync = "", nil
	g.persisted, g.state, g.since = true, Empty, v.since
	g.protocolType, g.protocol, g.generation = v.protocolType, v.protocol, max(v.generation, 0)
	for _, m := range v.members {
		if g.member[m.id] != nil || m.instance != nil && g.static[*m.instance] != nil {
			continue // a duplicate member, which only a corrupt record can have
		}
		m.protocols[0].Name = *v.protocol
		s.addMember(g, m, v.protocolType)
	}
	if len(g.members) > 0 {
		g.state = Stable
	}
	if v.leader != nil && g.member[*v.leader] != nil {
		g.leader = *v.leader
	}
	g.subscribe()
	return nil
}

func (s *Groups) clearMembers(g *group) {
	for len(g.members) > 0 {
		s.removeMember(g, g.members[len(g.members)-1])
	}
	g.state, g.leader, g.pendingSync = Empty, "", nil
}

// Loaded ends the replay. Each restored member gets a fresh session timeout in which to show that
// it is alive (GroupMetadataManager.onLoaded).
func (s *Groups) Loaded(now Time) {
	s.now = now
	for _, id := range inOrder(s.groups) {
		g := s.groups[id]
		for _, m := range g.members {
			m.session = min(max(m.session, s.settings.SessionMin), s.settings.SessionMax)
			s.keepAlive(g, m, m.session)
		}
		if g.served != nil {
			for _, m := range g.served.members {
				session := s.settings.consumers(id).Session
				if m.classic != nil {
					session = m.classic.session
				}
				if m.deadline = s.now.Mono + session; m.state == revoking && m.classic == nil {
					m.revokeBy = s.now.Mono + m.rebalance
					s.wakeAt(g, m.revokeBy)
				}
				s.wakeAt(g, m.deadline)
			}
			g.topics = g.read()
		}
		if len(g.members) > s.settings.MembersMax {
			s.prepareRebalance(g, "more members than group.max.size")
		}
	}
}

// Expire removes the offsets whose retention has passed, and then the groups that have nothing left
// (KIP-211; OffsetMetadataManager.cleanupExpiredOffsets). The retention counts from:
//
//   - the time at which the group became Empty, for a group whose members have all left;
//   - the last commit, for a group that never had members;
//   - the last commit, for topics that no member of a Stable group subscribes to.
//
// Expire must be called only while the wall clock is trusted.
func (s *Groups) Expire(now Time) {
	s.now = now
	if s.unknownSince == 0 && now.Wall >= WallMin {
		s.unknownSince = now.Wall
	}
	for _, id := range inOrder(s.groups) {
		g := s.groups[id]
		n := s.expireOffsets(g)
		if n > 0 {
			s.event(OffsetsGone, g, n, "expired")
		}
		if g.unused() {
			s.remove(g, "no members or offsets left")
		}
	}
}

// WallMin is the start of 2020 in Unix milliseconds. An earlier timestamp must come from a node
// whose clock was not set. For such a timestamp, retention counts from when expiry first ran with a
// later time (Groups.unknownSince). Until then, it counts from the timestamp.
const WallMin = 1_577_836_800_000

func (s *Groups) expireOffsets(g *group) (expired int) {
	simple := g.protocolType == ""
	var since func(o *offset) int64
	switch {
	case simple, g.state == Stable && g.consumer() && g.topicsKnown:
		since = func(o *offset) int64 { return o.committed }
	case g.state == Empty && g.since >= 0:
		since = func(*offset) int64 { return g.since }
	case g.state == Empty:
		since = func(o *offset) int64 { return o.committed }
	default:
		return 0
	}
	for _, topic := range inOrder(g.offsets) {
		if g.subscribed(topic) {
			continue
		}
		for _, p := range inOrder(g.offsets[topic]) {
			o := g.offsets[topic][p]
			base := since(o)
			if base < WallMin {
				base = max(base, s.unknownSince)
			}
			old := s.now.expired(base, s.settings.Retention.Milliseconds())
			if o.expire >= 0 {
				old = s.now.expired(o.committed, o.expire-o.committed)
			}
			if old && !s.hasPendingTxn(g, topic, p) {
				s.tombstone(g, topic, p)
				expired++
			}
		}
	}
	return expired
}

// TopicsDeleted removes the offsets of deleted topics (OffsetMetadataManager.onPartitionsDeleted),
// and reports whether there were any. Offsets for a new topic of the same name stay.
func (s *Groups) TopicsDeleted(now Time, topics []string) (removed bool) {
	s.now = now
	for _, id := range inOrder(s.groups) {
		g, n := s.groups[id], 0
		for _, topic := range topics {
			current, recreated := s.settings.topics().ID(topic)
			for _, p := range inOrder(g.offsets[topic]) {
				if !recreated || g.offsets[topic][p].topicID != current {
					s.tombstone(g, topic, p)
					n++
				}
			}
		}
		if n > 0 {
			removed = true
			s.event(OffsetsGone, g, n, "topic deleted")
		}
	}
	return removed
}

// delete handles DeleteGroups for one group (GroupCoordinatorShard.deleteGroups).
func (s *Groups) delete(q *Delete) {
	g := s.groups[q.Group]
	var err *kerr.Error
	switch {
	case g == nil:
		err = kerr.GroupIDNotFound
	case g.state != Empty:
		err = kerr.NonEmptyGroup
	}
	if err != nil {
		s.reply(q.Ticket, s.after(g), Refuse(q, err))
		return
	}
	s.tombstones(g, g.offsets)
	for _, producer := range inOrder(s.txns) {
		t := s.txns[producer]
		s.tombstones(g, t.groups[g.id])
		delete(t.groups, g.id)
	}
	s.remove(g, "deleted")
	s.reply(q.Ticket, s.after(nil), &DeleteResponse{})
}

func (s *Groups) tombstones(g *group, offsets map[string]map[int32]*offset) {
	for _, topic := range inOrder(offsets) {
		for _, p := range inOrder(offsets[topic]) {
			s.tombstone(g, topic, p)
		}
	}
}

// inOrder returns the sorted keys of m, so that output does not depend on map iteration order.
func inOrder[K cmp.Ordered, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }

// remove writes the tombstone of a group without offsets and forgets it.
func (s *Groups) remove(g *group, why string) {
	s.event(Removed, g, 0, "%s", why)
	if g.served != nil {
		serving{s}.unserve(g)
	} else if g.persisted {
		s.write(g, Record{Key: groupKey(g.id)})
	}
	if g.written > s.committed {
		s.removed = g.written
	}
	s.forget(g)
}
