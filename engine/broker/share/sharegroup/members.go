package sharegroup

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"cairn/engine/broker/group"

	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	leaveEpoch = -1
	// memberBytesMax keeps a member's record well below the size limit of a batch.
	memberBytesMax = 256 << 10
	// startTime is how long a new group may take for its first fetch from each partition.
	startTime = time.Minute
)

// member is a member whose topics are sorted. Member epochs are not stored, because no partition
// has to be revoked: after a load, the epoch is 0 until the member's next heartbeat.
type member struct {
	Member
	previous int32
	deadline time.Duration
	brokers  uint64 // of the last heartbeat
}

func (m *member) size() int64 {
	if m == nil {
		return 0
	}
	n := memberBytes + len(m.ID) + len(m.ClientID) + len(m.ClientHost) + len(m.rack())
	for _, topic := range m.Topics {
		n += 16 + len(topic)
	}
	return int64(n)
}

func (m *member) rack() string { return *cmp.Or(m.Rack, new(string)) }

func (q *Heartbeat) run(s *Groups, g *shareGroup) *Response {
	var old *member
	if g != nil {
		old = g.members[q.ID]
	}
	own := s.env.Settings(q.Group)
	switch {
	case q.Epoch < leaveEpoch || q.Rack != nil && *q.Rack == "":
		return Refuse(kerr.InvalidRequest, "The member epoch is invalid, or the rack is empty.")
	case q.Epoch == 0 && len(q.Topics) == 0:
		return Refuse(kerr.InvalidRequest, "A member must subscribe to a topic when it joins.")
	case g == nil && q.Epoch != 0:
		return notFound()
	case old == nil && q.Epoch != 0:
		return Refuse(kerr.UnknownMemberID, "")
	case q.Epoch == leaveEpoch:
		s.remove(g, old)
		return &Response{Epoch: leaveEpoch}
	case old == nil && g != nil && len(g.members) >= own.MembersMax:
		return Refuse(kerr.GroupMaxSizeReached, fmt.Sprintf("The share group has reached group.share.max.size, which is %d.", own.MembersMax))
	case q.Epoch != 0 && (q.Epoch > g.epoch || old.Epoch != 0 && q.Epoch != old.Epoch && q.Epoch != old.previous):
		return Refuse(kerr.FencedMemberEpoch, "")
	case q.Epoch != 0 && old.brokers&^q.Brokers != 0:
		// franz-go 1.22 repeats a fetch that times out at the same broker, without new metadata, so
		// it would wait five minutes for a hung leader. A failed heartbeat makes it get metadata.
		old.brokers = q.Brokers
		s.keepAlive(old, own.Session)
		return Refuse(kerr.CoordinatorLoadInProgress, "A broker has left the cluster. Refresh the metadata, and retry.")
	}
	m := q.updated(old)
	if m.size() > memberBytesMax {
		return Refuse(kerr.InvalidRequest, fmt.Sprintf("The subscription takes %d bytes, and the limit is %d.", m.size(), memberBytesMax))
	}
	if refusal := s.admit(g, m.size()-old.size()); refusal != nil {
		return refusal
	}
	if g == nil {
		g = s.ensure(q.Group)
		g.newUntil = s.env.Now.Mono + startTime
	}
	s.setMember(g, m.ID, m)
	resubscribed := old == nil || !slices.Equal(m.Topics, old.Topics)
	s.advance(g, resubscribed)
	if resubscribed || m.ClientID != old.ClientID || m.ClientHost != old.ClientHost || m.rack() != old.rack() {
		s.write(memberKey(g.id, m.ID), m.marshal())
	}
	s.keepAlive(m, own.Session)
	a := &Response{Epoch: g.epoch, Interval: own.Heartbeat}
	if m.Epoch = g.epoch; q.Epoch != g.epoch {
		m.previous = q.Epoch
	}
	if q.Epoch != g.epoch || q.Topics != nil {
		a.Members = []Assigned{s.assign(g, m)}
	}
	return a
}

// updated returns the member as the heartbeat describes it. old is nil for a new member.
func (q *Heartbeat) updated(old *member) *member {
	m := &member{Member: q.Member, brokers: q.Brokers}
	m.Topics = slices.Compact(slices.Sorted(slices.Values(q.Topics)))
	if old != nil {
		m.previous, m.Rack = old.previous, cmp.Or(q.Rack, old.Rack)
		if q.Topics == nil {
			m.Topics = old.Topics
		}
	}
	return m
}

func (*Describe) run(s *Groups, g *shareGroup) *Response {
	if g == nil {
		return notFound()
	}
	a := &Response{State: g.state(), Epoch: g.epoch}
	for _, id := range slices.Sorted(maps.Keys(g.members)) {
		a.Members = append(a.Members, s.assign(g, g.members[id]))
	}
	return a
}

// assign computes a member's partitions. As with Kafka's simple assignor, all partitions of a topic
// have the same number of members: the lowest that gives each subscriber a partition. The result
// depends only on the subscriptions, so it is not stored.
func (s *Groups) assign(g *shareGroup, m *member) Assigned {
	out := Assigned{Member: m.Member}
	for _, name := range m.Topics {
		id, ok := s.env.Topics.ID(name)
		partitions := s.env.Topics.Partitions(id)
		if !ok || partitions == 0 {
			continue
		}
		var rank, subscribers int32
		for _, other := range g.members {
			if _, subscribes := slices.BinarySearch(other.Topics, name); subscribes {
				if subscribers++; other.ID < m.ID {
					rank++
				}
			}
		}
		a, sharing := Assignment{ID: id, Name: name}, (subscribers+partitions-1)/partitions
		for slot := rank; slot < partitions*sharing; slot += subscribers {
			a.Partitions = append(a.Partitions, slot/sharing)
		}
		out.Assignment = append(out.Assignment, a)
	}
	return out
}

// advance starts a new epoch if changed is true, or if the subscribed topics have changed. Callers
// write a member's record afterwards, so that a power cut cannot change the members within an
// epoch.
func (s *Groups) advance(g *shareGroup, changed bool) {
	topics := s.env.Topics
	if !changed && g.version == topics.Version() {
		return
	}
	g.version = topics.Version()
	if hash := group.HashOf(topics, g.subscribed()); changed || hash != g.hash {
		if !changed || len(g.members) == 0 { // the topics have changed under the members, or all have left
			g.newUntil = 0
		}
		g.epoch, g.hash, g.changed = g.epoch%math.MaxInt32+1, hash, s.env.Now.Wall
		s.write(groupKey(g.id), g.marshal())
	}
}

func (g *shareGroup) subscribed() map[string]struct{} {
	all := map[string]struct{}{}
	for _, m := range g.members {
		for _, topic := range m.Topics {
			all[topic] = struct{}{}
		}
	}
	return all
}

func (g *shareGroup) subscribers(topic string) (n int) {
	for _, m := range g.members {
		if _, subscribes := slices.BinarySearch(m.Topics, topic); subscribes {
			n++
		}
	}
	return n
}

// setMember adds or replaces a member, or removes it if m is nil.
func (s *Groups) setMember(g *shareGroup, id string, m *member) {
	s.bytes += m.size() - g.members[id].size()
	if g.members[id] = m; m == nil {
		delete(g.members, id)
	}
}

func (s *Groups) remove(g *shareGroup, m *member) {
	s.setMember(g, m.ID, nil)
	s.advance(g, true)
	s.write(memberKey(g.id, m.ID), nil)
}

func (s *Groups) keepAlive(m *member, session time.Duration) {
	if m.deadline = s.env.Now.Mono + session; s.wake == 0 || m.deadline < s.wake {
		s.wake = m.deadline
	}
}

func (s *Groups) expire(g *shareGroup) {
	for _, id := range slices.Sorted(maps.Keys(g.members)) {
		m := g.members[id]
		if left := m.deadline - s.env.Now.Mono; left > 0 {
			s.keepAlive(m, left)
		} else {
			s.remove(g, m)
		}
	}
}
