package group

import (
	"sort"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// describe handles DescribeGroups for one group. As in Kafka, member metadata is returned only for
// Stable groups.
func (s *Groups) describe(q *Describe) {
	g := s.groups[q.Group]
	if g == nil || g.served != nil { // consumer-protocol groups are described only by ConsumerGroupDescribe
		s.reply(q.Ticket, s.after(nil), Refuse(q, kerr.GroupIDNotFound))
		return
	}
	a := &DescribeResponse{State: g.state, ProtocolType: g.protocolType}
	if g.state == Stable && g.protocol != nil {
		a.Protocol = *g.protocol
	}
	for _, m := range g.members {
		d := DescribedMember{ID: m.id, InstanceID: m.instance, ClientID: m.clientID, ClientHost: m.clientHost, Assignment: m.assignment}
		if g.state == Stable && g.protocol != nil {
			d.Metadata = m.metadata(*g.protocol)
		}
		a.Members = append(a.Members, d)
	}
	s.reply(q.Ticket, s.after(g), a)
}

// List appends the groups that are in one of the given states to list, sorted by name. States are
// matched case-insensitively, and an empty filter matches all groups.
func (s *Groups) List(list []Listed, states []string) []Listed {
	start := len(list)
	for _, g := range s.groups {
		if state := g.shownState(); InStates(state, states) || MemoryOf(s).matchesIdle(g, states) {
			list = append(list, Listed{Group: g.id, ProtocolType: g.protocolType, State: state, Served: g.served != nil})
		}
	}
	added := list[start:]
	sort.Slice(added, func(i, j int) bool { return added[i].Group < added[j].Group })
	return list
}

// InStates reports whether a state passes the state filter of ListGroups.
func InStates(state string, states []string) bool {
	for _, s := range states {
		if strings.EqualFold(strings.TrimSpace(s), state) {
			return true
		}
	}
	return len(states) == 0
}
