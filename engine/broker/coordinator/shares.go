package coordinator

import (
	"slices"

	"cairn/engine/broker/group"
	"cairn/engine/broker/share/sharegroup"
	"cairn/engine/kafka/batch"

	"github.com/twmb/franz-go/pkg/kerr"
)

// A partition of __consumer_offsets has two state machines: one for consumer groups and one for
// share groups. Their records go into the same appends, and a group id belongs to at most one of
// them. An older release does not see share groups, so after a rollback it can create a consumer
// group with the same id. That group then hides the share group for as long as it exists.

// OnShareGroups sets a function that is called repeatedly while the coordinator has share groups. It
// runs on the coordinator's goroutine, and must not block.
func (c *Coordinator) OnShareGroups(notify func()) {
	c.owner.inbox.Post(groupMessage{what: msgDo, do: func() { c.kind.onShareGroups = notify }})
}

// appends numbers a partition's appends, of which at most one is in flight.
type appends struct {
	sealed, committed uint64
	// consumers is the number that group.Groups gave to the last records that it sealed.
	consumers uint64
	// shares is the number of the last append with records of share groups.
	shares uint64
}

// ofConsumers converts a group.Reply's After field to the number of an append.
func (a *appends) ofConsumers(after uint64) uint64 {
	switch {
	case after == 0:
		return 0
	case after <= a.consumers:
		return a.sealed
	}
	return a.sealed + 1
}

func (k *groupKind) shareEnv() sharegroup.Env {
	return sharegroup.Env{Now: groupTime(k.now), Topics: k.settings.Topics, Settings: k.deps.ShareSettings, Spare: k.spare()}
}

// Bytes estimates the memory use of both kinds of group.
func (g *groups) Bytes() int64 { return g.Groups.Bytes() + g.shares.Bytes() }

// Len returns the number of groups of both kinds.
func (g *groups) Len() int { return g.Groups.Len() + g.shares.Len() }

func (g *groups) listShares(states []string) []group.Listed {
	return slices.DeleteFunc(g.shares.List(groupTime(g.kind.now), nil, states), func(l group.Listed) bool { return g.Has(l.Group) })
}

func (g *groups) logHiddenShares() {
	for _, l := range g.shares.List(groupTime(g.kind.now), nil, nil) {
		if g.Has(l.Group) {
			g.kind.deps.Observer.Log.Warn("a share group is unavailable until the consumer group with its id is deleted", "group", l.Group)
		}
	}
}

// submitShares handles a request if it concerns share groups, and reports whether it does. As in
// Kafka, OffsetFetch treats a share group like a group that does not exist.
func (g *groups) submitShares(to ticket, q group.Request) bool {
	out := outgoing[group.Response]{to: to}
	if own, ok := q.(sharegroup.Request); ok {
		out.response = g.stepShares(own)
	} else if _, fetches := q.(*group.FetchOffsets); !fetches && g.shares.Has(q.GroupID()) && !g.Has(q.GroupID()) {
		out.response = group.Refuse(q, g.onShareGroup(q))
	} else {
		return false
	}
	if g.shares.Pending() {
		out.after = g.appends.sealed + 1
	} else if g.appends.shares > g.appends.committed {
		out.after = g.appends.shares
	}
	g.shareResponses = append(g.shareResponses, out)
	g.holder.Set(g.Bytes())
	return true
}

func (g *groups) stepShares(q sharegroup.Request) *sharegroup.Response {
	if _, reads := q.(*sharegroup.ReadOffsets); !reads && g.Has(q.GroupID()) {
		return sharegroup.Refuse(kerr.GroupIDNotFound, "The group is a consumer group, not a share group. Use another group id.")
	}
	a := g.shares.Step(g.kind.shareEnv(), q)
	if a.Full {
		g.kind.budget.Groups.Refused(g.kind.now.Mono, 1)
	}
	return a
}

// onShareGroup handles a request of package group that names a share group, with Kafka's errors.
func (g *groups) onShareGroup(q group.Request) *kerr.Error {
	switch q.(type) {
	case *group.Delete:
		return g.shares.Delete(q.GroupID())
	case *group.Join:
		return kerr.InconsistentGroupProtocol
	case *group.Sync, *group.Heartbeat, *group.Leave:
		return kerr.UnknownMemberID
	}
	return kerr.GroupIDNotFound
}

// seal combines the new records of both state machines.
func (g *groups) seal() ([]batch.Pair, uint64, bool) {
	records, number, ok := g.Seal()
	if ok {
		if g.appends.consumers = number; g.gone.in == 0 {
			g.gone.in = number
		}
	}
	if g.shares.Pending() {
		records, g.appends.shares = append(records, g.shares.TakeRecords()...), g.appends.sealed+1
	}
	if len(records) == 0 {
		return nil, 0, false
	}
	g.appends.sealed++
	return records, g.appends.sealed, true
}
