package group

import (
	"maps"
	"slices"

	"cairn/engine/broker/group/assign"

	"github.com/twmb/franz-go/pkg/kerr"
)

// shownState returns the group state that clients see. Consumer-protocol groups use the names of
// Kafka's ConsumerGroupState.
func (g *group) shownState() string {
	v := g.served
	switch {
	case v == nil || len(v.members) == 0:
		return g.state.String()
	case v.epoch > v.assigned:
		return "Assigning"
	}
	for _, m := range v.members {
		if m.state != settled || m.epoch != v.assigned && m.epoch != staticLeaveEpoch {
			return "Reconciling"
		}
	}
	return Stable.String()
}

// describeServed handles ConsumerGroupDescribe for one group.
func (s serving) describeServed(q *DescribeServed) {
	g := s.groups[q.Group]
	if g == nil || g.served == nil {
		s.reply(q.Ticket, s.after(g), &ServedResponse{Outcome: Outcome{kerr.GroupIDNotFound}, Classic: g != nil})
		return
	}
	v := g.served
	a := &ServedResponse{State: g.shownState(), Epoch: v.epoch, AssignedEpoch: v.assigned, Assignor: g.assignor()}
	for _, id := range inOrder(v.members) {
		m := v.members[id]
		a.Members = append(a.Members, ServedMember{
			ID: id, InstanceID: m.instance, RackID: m.rack, Epoch: m.epoch, ClientID: m.clientID, ClientHost: m.clientHost,
			Topics: m.topics, Pattern: m.pattern, Classic: m.classic != nil,
			Has: s.named(slices.SortedFunc(maps.Keys(m.has), assign.Partition.Compare)), Target: s.named(v.target[id]),
		})
	}
	s.reply(q.Ticket, s.after(g), a)
}

// named adds topic names to partitions, and omits the partitions of deleted topics.
func (s serving) named(all []assign.Partition) []NamedPartition {
	var out []NamedPartition
	for _, p := range all {
		if name := s.settings.topics().Name(p.Topic); name != "" {
			out = append(out, NamedPartition{p, name})
		}
	}
	return out
}
