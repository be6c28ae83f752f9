package hub

import (
	"net/netip"
	"slices"

	"cairn/engine/services/mqtt/packet"
	"cairn/engine/services/mqtt/state"
)

const (
	// audienceBytesMax limits the names in a message's record. Beyond it, the message is queued for
	// all subscribers, and only its delivery checks their rights.
	audienceBytesMax = 64 << 10
	// reviewInterval makes up for a review at which this node was behind the cluster.
	reviewInterval state.Time = 60_000
)

// users is what the hub knows about the users of its sessions.
type users struct {
	rights          map[subscriber]Rights // emptied by each review
	version         uint64
	reviewDue       state.Time
	allowed, denied []string // reused by audienceOf
}

// subscriber is what decides whether a message enters a session's queue.
type subscriber struct {
	user        string
	networkRule bool
}

func subscriberOf(x *state.Session) subscriber { return subscriber{x.User, x.NetworkRule} }

// identityOf returns on whose behalf a session acts while it has no connection.
func identityOf(x *state.Session) Identity {
	return Identity{User: x.User, ClientID: x.ID, NetworkRule: x.NetworkRule}
}

// mayQueue reports whether a session's user may receive a topic. The session need not be connected.
func (h *Hub) mayQueue(x *state.Session, name string) bool {
	rights, known := h.users.rights[subscriberOf(x)]
	if !known {
		rights = h.rightsOf(Identity{User: x.User, NetworkRule: x.NetworkRule, AnyClient: true})
		h.users.rights[subscriberOf(x)] = rights
	}
	return rights.MayReceive(name)
}

// audienceOf keeps a message out of the queues of users who may not receive it, where it would displace
// other messages. A user stays in the audience if any of its sessions may receive the message. The
// result is valid until the next call.
func (h *Hub) audienceOf(name string, targets []state.Target) state.Audience {
	u := &h.users
	u.allowed, u.denied = u.allowed[:0], u.denied[:0]
	var previous *state.Session
	add := func(x *state.Session) {
		switch {
		case previous != nil && subscriberOf(previous) == subscriberOf(x):
		case h.mayQueue(x, name):
			u.allowed = append(u.allowed, x.User)
		default:
			u.denied = append(u.denied, x.User)
		}
		previous = x
	}
	for _, t := range targets {
		switch {
		case t.QoS == 0:
		case t.Group == nil:
			add(t.Session)
		default:
			for _, member := range t.Group.Members {
				add(member.Session)
			}
		}
	}
	if len(u.denied) == 0 {
		return state.Audience{}
	}
	slices.Sort(u.allowed)
	u.denied = slices.DeleteFunc(u.denied, func(user string) bool {
		_, allowed := slices.BinarySearch(u.allowed, user)
		return allowed
	})
	a, bytes := state.Audience{Users: u.denied}, 0
	if len(u.allowed) < len(u.denied) {
		a = state.Audience{Users: u.allowed, Only: true}
	}
	slices.Sort(a.Users)
	a.Users = slices.Compact(a.Users)
	for _, user := range a.Users {
		if bytes += 1 + len(user); bytes > audienceBytesMax {
			return state.Audience{}
		}
	}
	return a
}

// withheldRetained returns state.Subscribed.Withheld.
func (c *Conn) withheldRetained(filter string) (withheld state.Bits) {
	position := 0
	for name, v := range c.hub.state.Retained.Matching(filter, "") {
		if v.QoS > 0 && !c.rights.MayReceive(name) {
			withheld = withheld.With(position)
		}
		position++
	}
	return withheld
}

// ReviewUsers ends the sessions of deleted users. Call it regularly, with a number that changes
// whenever a user does.
func (h *Hub) ReviewUsers(version uint64) {
	u := &h.users
	if version == u.version && h.now < u.reviewDue {
		return
	}
	u.version, u.reviewDue = version, h.now+reviewInterval
	clear(u.rights)
	var revoked []*state.Session
	valid := map[string]int64{}
	for _, x := range h.state.Sessions.From("") {
		switch {
		case valid[x.User] == x.UserID:
		case h.deleted(x.User, x.UserID):
			revoked = append(revoked, x)
		default:
			valid[x.User] = x.UserID
		}
	}
	for _, x := range revoked {
		h.revoke(x)
	}
}

func (h *Hub) deleted(user string, id int64) bool { return id != 0 && h.cfg.Deleted(user, id) }

func (h *Hub) revoke(x *state.Session) {
	if c := connOf(x); c != nil {
		c.end(packet.NotAuthorized, state.ReasonUserDeleted)
	}
	h.deleteSession(x, state.DroppedSession)
}

// vacate ends a session that must not keep a client from its ID: that of a deleted user, or another
// user's that holds nothing.
func (h *Hub) vacate(clientID string, who Identity) {
	switch x := h.state.Session(clientID); {
	case x == nil || ownedBy(x, who):
	case h.deleted(x.User, x.UserID), !x.Present && len(x.Subscriptions)+len(x.Entries)+len(x.Incoming)+len(x.Will) == 0:
		h.revoke(x)
	}
}

// ownedBy is true for an anonymous session, because a device may get its first login. But a program on
// a node's own machine needs no login, so a user on another machine must not take its session.
func ownedBy(x *state.Session, who Identity) bool {
	if x.User != "" {
		return x.User == who.User && x.UserID == who.UserID
	}
	from, _ := netip.ParseAddrPort(x.Address) // an unknown address is not loopback
	return who.User == "" || !who.NetworkRule || !from.Addr().IsLoopback()
}
