package state

import (
	"slices"
	"strings"

	"cairn/engine/format/mqtttopic"
	"cairn/engine/services/mqtt/packet"
)

// Subscription is one filter of a session.
type Subscription struct {
	Filter  string
	Options packet.Options
	// ID is the subscription identifier, or 0.
	ID      uint32
	Session *Session
	// Group is set for a shared subscription.
	Group *Group
}

// Group is a shared subscription. It exists while it has members.
type Group struct {
	// Filter includes $share and the group's name.
	Filter  string
	Members []*Subscription
	// The IDs in the Queue increase.
	Queue
	// Dispatch belongs to the hub, and is not stored.
	Dispatch any

	indexed Subscription // stands for all members in State.filters
}

// Persistent reports whether the log has the group.
func (g *Group) Persistent() bool {
	return slices.ContainsFunc(g.Members, func(m *Subscription) bool { return m.Session.Persistent })
}

// SubscriptionCost returns the most memory that a subscription takes.
func SubscriptionCost(filter string) int64 {
	return int64(subscriptionCost + 2*len(filter) + levelCost*(1+strings.Count(filter, "/")))
}

// Find returns the index of a filter in Subscriptions.
func (x *Session) Find(filter string) (int, bool) {
	return slices.BinarySearchFunc(x.Subscriptions, filter, func(s *Subscription, filter string) int {
		return strings.Compare(s.Filter, filter)
	})
}

// AppendIdentifiers appends the identifiers of a session's unshared subscriptions that match a name.
func (s *State) AppendIdentifiers(dst []uint32, x *Session, name string) []uint32 {
	const scanMax = 16
	candidates := x.Subscriptions
	if len(candidates) > scanMax {
		s.matches = s.filters.AppendMatches(s.matches[:0], name)
		candidates = s.matches
	}
	for _, sub := range candidates {
		if sub.ID != 0 && sub.Session == x && sub.Group == nil && mqtttopic.Match(sub.Filter, name) {
			dst = append(dst, sub.ID)
		}
	}
	return dst
}

// Subscribed adds or replaces a subscription.
type Subscribed struct {
	ClientID, Filter string
	Options          packet.Options
	ID               uint32
	// Retained queues the matching retained messages that are delivered with QoS 1 or 2.
	Retained bool
	// Withheld has the positions, among all matching ones, of those that the client may not receive.
	Withheld Bits
}

func (r *Subscribed) fields(c *codec) {
	c.kind(kindSubscribed)
	text(c, &r.ClientID)
	text(c, &r.Filter)
	number(c, &r.Options)
	number(c, &r.ID)
	if c.flags(&r.Retained); c.optional(len(r.Withheld) > 0) {
		text(c, &r.Withheld)
	}
}

func (r *Subscribed) apply(s *State, _ int64) {
	x := s.Session(r.ClientID)
	if x == nil {
		return
	}
	i, found := x.Find(r.Filter)
	if !found {
		x.Subscriptions = slices.Insert(x.Subscriptions, i, s.subscribe(x, r.Filter))
	}
	x.Subscriptions[i].Options, x.Subscriptions[i].ID = r.Options, r.ID
	if !r.Retained || r.Options.QoS() == 0 {
		return
	}
	position := 0
	for _, v := range s.Retained.Matching(r.Filter, "") {
		if v.QoS > 0 && !r.Withheld.has(position) {
			s.push(&x.Queue, Entry{ID: v.ID, Size: v.Size, QoS: min(v.QoS, r.Options.QoS()), Retain: true})
		}
		position++
	}
}

func (s *State) subscribe(x *Session, filter string) *Subscription {
	sub := &Subscription{Filter: filter, Session: x}
	s.Usage.Subscriptions++
	x.SubscriptionMemory += SubscriptionCost(filter)
	s.Charge(x, SubscriptionCost(filter))
	_, rest, shared := mqtttopic.SplitShared(filter)
	if !shared {
		s.filters.Add(filter, sub)
		return sub
	}
	g, found := s.Groups.Get(filter)
	if !found {
		g = &Group{Filter: filter}
		g.indexed = Subscription{Filter: rest, Group: g}
		s.Groups.Set(filter, g)
		s.filters.Add(rest, &g.indexed)
		s.Usage.SessionMemory += groupCost
	}
	sub.Group, g.Members = g, append(g.Members, sub)
	return sub
}

// Unsubscribed removes a subscription. Messages that are already queued for the session stay.
type Unsubscribed struct{ ClientID, Filter string }

func (r *Unsubscribed) fields(c *codec) {
	c.kind(kindUnsubscribed)
	text(c, &r.ClientID)
	text(c, &r.Filter)
}

func (r *Unsubscribed) apply(s *State, _ int64) {
	if x := s.Session(r.ClientID); x != nil {
		if i, found := x.Find(r.Filter); found {
			s.unsubscribe(x, i)
		}
	}
}

func (s *State) unsubscribe(x *Session, i int) {
	sub := x.Subscriptions[i]
	x.Subscriptions = slices.Delete(x.Subscriptions, i, i+1)
	s.Usage.Subscriptions--
	x.SubscriptionMemory -= SubscriptionCost(sub.Filter)
	s.Charge(x, -SubscriptionCost(sub.Filter))
	g := sub.Group
	if g == nil {
		s.filters.Remove(sub.Filter, sub)
		return
	}
	if g.Members = slices.DeleteFunc(g.Members, func(m *Subscription) bool { return m == sub }); len(g.Members) == 0 {
		s.Groups.Delete(g.Filter)
		s.filters.Remove(g.indexed.Filter, &g.indexed)
		s.popBelow(&g.Queue, g.Tail())
		s.Usage.SessionMemory -= groupCost
	}
}
