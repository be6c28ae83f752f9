package state

import (
	"bytes"
	"iter"
	"slices"
)

// Session is the state of one client ID.
type Session struct {
	ID string
	Settings
	// Present is true from Connected until Disconnected. Absence is zero meanwhile.
	Present bool
	Absence
	// Left is the end of the latest connection that has ended.
	Left Departure
	Queue
	// Sent is the sequence number from which on no entry has been sent.
	Sent int64
	// Subscriptions are sorted by filter.
	Subscriptions      []*Subscription
	SubscriptionMemory int64
	// Incoming has the sorted packet IDs of the client's QoS 2 messages that await PUBREL.
	Incoming []uint16

	// Connection and Dropped belong to the hub, and are not stored.
	Connection any
	Dropped    int64

	older, newer *Session // neighbours in the list of absent sessions
	target       int      // index in State.targets during Route
}

// Settings are what a client's latest CONNECT has set.
type Settings struct {
	User string
	// Persistent means that the log has the whole session. It does not change. Of other sessions,
	// the log has only those with a will, and only their Settings and Absence.
	Persistent bool
	// Stored means that the log has the session.
	Stored bool
	// Resumed means that the client has returned to this session at least once.
	Resumed bool
	// NetworkRule is hub.Identity.NetworkRule. An earlier release ignores the flag.
	NetworkRule       bool
	KeepAlive         uint16 // seconds
	Expiry, WillDelay uint32 // seconds
	Will              []byte // a Message record, or empty
	// UserID tells User from earlier and later users of that name. It is 0 if there is no such user.
	UserID int64
	// Address is the client's. ConnectedAt is the hub's wall clock, in Unix milliseconds.
	Address     string
	ConnectedAt int64
}

// Absence describes a session without a connection.
type Absence struct {
	Since, WillAt, EndAt Time
	// Orphaned means that a node has failed, rather than the client.
	Orphaned bool
}

// Session returns a client's session, or nil.
func (s *State) Session(clientID string) *Session {
	x, _ := s.Sessions.Get(clientID)
	return x
}

// Absent returns the absent sessions, the longest absent first. The caller may end the current one.
func (s *State) Absent() iter.Seq[*Session] {
	return func(yield func(*Session) bool) {
		for x := s.oldest; x != nil; {
			next := x.newer
			if !yield(x) {
				return
			}
			x = next
		}
	}
}

// Ranks is the number of values of Session.Rank.
const Ranks = 4

// Rank orders sessions for eviction, the lowest first. A session that was never resumed probably has
// a generated client ID, so it goes before all others, even if it has messages.
func (x *Session) Rank() (rank int) {
	if x.Resumed {
		rank = 2
	}
	if !x.Idle() {
		rank++
	}
	return rank
}

// NextOfRank returns the longest absent session with at most this rank, or nil. It continues after
// its previous result, because an absent session's queue only grows until a Cut.
func (s *State) NextOfRank(rank int) *Session {
	for x := s.unexamined[rank]; x != nil; x = x.newer {
		s.unexamined[rank] = x.newer
		if x.Rank() <= rank {
			return x
		}
	}
	return nil
}

// Idle reports whether no message would be deleted with the session.
func (x *Session) Idle() bool { return len(x.Entries) == 0 && !x.holdsGroupQueue() }

// holdsGroupQueue reports whether a group's messages would be deleted with the session.
func (x *Session) holdsGroupQueue() bool {
	for _, sub := range x.Subscriptions {
		if g := sub.Group; g != nil && len(g.Members) == 1 && len(g.Entries) > 0 {
			return true
		}
	}
	return false
}

// Cost returns the memory that the session takes without its subscriptions and its queue.
func (x *Session) Cost() int64 {
	n := sessionCost + len(x.ID) + len(x.User) + len(x.Will) + incomingCost*len(x.Incoming)
	if x.Present {
		n += connectionCost
	}
	return int64(n)
}

// Charge accounts for memory that a session takes or, if negative, frees.
func (s *State) Charge(x *Session, bytes int64) {
	s.Usage.SessionMemory += bytes
	if s.UserMemory[x.User] += bytes; s.UserMemory[x.User] == 0 {
		delete(s.UserMemory, x.User)
	}
}

func (s *State) setPresent(x *Session, present bool) {
	if x.Present == present {
		return
	}
	s.Charge(x, -x.Cost())
	x.Present = present
	s.Charge(x, x.Cost())
	if !present {
		x.older = s.newest
	}
	for rank, next := range s.unexamined {
		if next == x {
			s.unexamined[rank] = x.newer
		} else if next == nil && !present {
			s.unexamined[rank] = x
		}
	}
	fromOlder, fromNewer := &s.oldest, &s.newest
	if x.older != nil {
		fromOlder = &x.older.newer
	}
	if x.newer != nil {
		fromNewer = &x.newer.older
	}
	if present {
		*fromOlder, *fromNewer, x.older, x.newer = x.newer, x.older, nil, nil
	} else {
		*fromOlder, *fromNewer = x, x
	}
}

func (s *State) setWill(x *Session, will []byte) {
	s.Charge(x, int64(len(will)-len(x.Will)))
	x.Will, x.WillAt = will, 0
}

// Connected creates or resumes a session.
type Connected struct {
	ClientID string
	Settings
}

func (r *Connected) fields(c *codec) {
	c.kind(kindConnected)
	text(c, &r.ClientID)
	text(c, &r.User)
	c.flags(&r.Persistent, &r.Stored, &r.Resumed, &r.NetworkRule)
	number(c, &r.KeepAlive)
	number(c, &r.Expiry)
	number(c, &r.WillDelay)
	text(c, &r.Will)
	if c.optional(r.UserID != 0 || r.Address != "") {
		number(c, &r.UserID)
	}
	if c.optional(r.Address != "") {
		text(c, &r.Address)
		number(c, &r.ConnectedAt)
	}
}

func (r *Connected) apply(s *State, _ int64) {
	x := s.Session(r.ClientID)
	if x == nil {
		x = &Session{ID: r.ClientID, Present: true}
		s.Sessions.Set(x.ID, x)
	} else {
		s.setPresent(x, true)
		s.Charge(x, -x.Cost()-x.SubscriptionMemory) // the user may change
	}
	x.Settings, x.Absence = r.Settings, Absence{}
	x.Will = bytes.Clone(r.Will)
	s.Charge(x, x.Cost()+x.SubscriptionMemory)
}

// Disconnected makes a session absent. It clears the will unless WillAt is set.
type Disconnected struct {
	ClientID string
	Absence
	Expiry     uint32
	Head, Sent int64
	Left       Departure
}

func (r *Disconnected) fields(c *codec) {
	c.kind(kindDisconnected)
	text(c, &r.ClientID)
	c.flags(&r.Orphaned)
	number(c, &r.Since)
	number(c, &r.WillAt)
	number(c, &r.EndAt)
	number(c, &r.Expiry)
	number(c, &r.Head)
	number(c, &r.Sent)
	if c.optional(r.Left.Reason != ReasonNone) {
		number(c, &r.Left.Reason)
		number(c, &r.Left.At)
	}
}

func (r *Disconnected) apply(s *State, _ int64) {
	x := s.Session(r.ClientID)
	if x == nil {
		return
	}
	s.setPresent(x, false)
	s.popBelow(&x.Queue, r.Head)
	x.Absence, x.Expiry, x.Sent, x.Left = r.Absence, r.Expiry, r.Sent, r.Left
	if r.WillAt == 0 {
		s.setWill(x, nil)
	}
	if r.Expiry == 0 { // only the will remains
		s.empty(x)
	}
}

// Ended deletes a session.
type Ended struct{ ClientID string }

func (r *Ended) fields(c *codec) {
	c.kind(kindEnded)
	text(c, &r.ClientID)
}

func (r *Ended) apply(s *State, _ int64) {
	if x, found := s.Sessions.Delete(r.ClientID); found {
		s.empty(x)
		s.setPresent(x, true)
		s.Charge(x, -x.Cost())
	}
}

func (s *State) empty(x *Session) {
	for i := len(x.Subscriptions) - 1; i >= 0; i-- {
		s.unsubscribe(x, i)
	}
	s.popBelow(&x.Queue, x.Tail())
}

// Incoming adds the packet ID of a client's QoS 2 message, or removes it after PUBREL.
type Incoming struct {
	ClientID string
	PacketID uint16
	Released bool
}

func (r *Incoming) fields(c *codec) {
	c.kind(kindIncoming)
	text(c, &r.ClientID)
	number(c, &r.PacketID)
	c.flags(&r.Released)
}

func (r *Incoming) apply(s *State, _ int64) {
	x := s.Session(r.ClientID)
	if x == nil {
		return
	}
	switch i, found := slices.BinarySearch(x.Incoming, r.PacketID); {
	case found && r.Released:
		x.Incoming = slices.Delete(x.Incoming, i, i+1)
		s.Charge(x, -incomingCost)
	case !found && !r.Released:
		x.Incoming = slices.Insert(x.Incoming, i, r.PacketID)
		s.Charge(x, incomingCost)
	}
}

// AwaitsRelease reports whether a packet ID is in Incoming.
func (x *Session) AwaitsRelease(packetID uint16) bool {
	_, found := slices.BinarySearch(x.Incoming, packetID)
	return found
}
