package mqttconnect

import (
	"slices"

	"cairn/engine/base/limits"
	"cairn/engine/services/connectors/mqttconnect/mqttclient"
)

// selection describes a session's subscriptions to the goroutine that receives. It is immutable.
type selection struct {
	// wanted are the connector's filters, and merged the wider ones that stand for some of them.
	wanted, merged []string
	// identified are the planned subscriptions that overlap and have identifiers.
	identified []string
	// overlaps are the overlapping subscriptions, including those that this connection removes.
	overlaps []string
	// added are the subscriptions that this connection makes, for which the broker sends retained
	// messages. served are the filters whose retained messages the source already has.
	added, served []string
	// retainAsPublished means that live messages can have the retain flag too, so the flag does not
	// show that a new subscription has brought a message.
	retainAsPublished bool
}

// disposition is what becomes of a message.
type disposition uint8

const (
	keep disposition = iota
	// skip is for a copy, and for a message that only a merged filter matches.
	skip
	// keepPossibleCopy is for a message that cannot be told from an equal one published twice.
	keepPossibleCopy
)

// copies recognizes the messages that overlapping subscriptions repeat. It is pure.
//
// It skips a message only if an equal one was stored for another subscription. Keeping just the
// copy of one chosen subscription would need no state, but lose the message whenever a broker omits
// that copy.
type copies struct {
	open     []copySet
	retained map[uint64]bool
	// replays has the hashes of the topics for which mayBeReplay has reported true.
	replays map[uint64]bool
	// last is the latest message that overlapping subscriptions without identifiers match.
	last     uint64
	lastCopy bool // it was equal to the one before
	single   bool // such a message has come only once, so the broker sends no copies
}

// copySet is a stored message, and the identifiers of the subscriptions that have delivered it.
type copySet struct {
	Hash uint64 `json:"hash"`
	IDs  []int  `json:"ids"`
}

// reconnect forgets what holds only for one connection.
func (c *copies) reconnect() {
	*c = copies{open: c.open, retained: map[uint64]bool{}, replays: map[uint64]bool{}}
}

// mayBeReplay reports whether a bridge's widened filter may have brought a retained message again.
// That happens at most once for each topic.
func (c *copies) mayBeReplay(s *selection, d *mqttclient.Delivery) bool {
	if !s.retainAsPublished || !d.Retain || matching(s.added, d.Topic) == 0 || matching(s.served, d.Topic) == 0 {
		return false
	}
	hash := retainedID(d.Topic).hash
	seen := c.replays[hash]
	if len(c.replays) < limits.MQTTRetainedMax {
		c.replays[hash] = true
	}
	return !seen
}

func (c *copies) classify(s *selection, d *mqttclient.Delivery) disposition {
	replayed := d.Retain && !s.retainAsPublished
	switch {
	case s.unwanted(d.Topic),
		replayed && !d.Duplicate && matching(s.added, d.Topic) > 0 && matching(s.served, d.Topic) > 0:
		return skip
	case matching(s.overlaps, d.Topic) < 2:
		return keep
	}
	switch hash := contentHash(d); {
	case replayed:
		return c.classifyRetained(hash, skip)
	case d.Subscription == mqttclient.SeveralSubscriptions:
		return keep
	case slices.ContainsFunc(s.identified, func(f string) bool { return identifierOf(f) == d.Subscription }):
		return c.classifyIdentified(hash, d.Subscription, matching(s.identified, d.Topic))
	case d.Retain:
		return c.classifyRetained(hash, keepPossibleCopy)
	default:
		return c.classifyAnonymous(hash)
	}
}

// contentHash is like hashOf, but covers the whole payload of an oversized message.
func contentHash(d *mqttclient.Delivery) uint64 {
	if d.Oversized != nil {
		return hashOf(&mqttclient.Message{Topic: d.Topic, Payload: d.Oversized.SHA256[:]})
	}
	return hashOf(&d.Message)
}

// classifyRetained returns ifSeen for a message that equals an earlier one of the connection.
func (c *copies) classifyRetained(hash uint64, ifSeen disposition) disposition {
	switch {
	case c.retained[hash]:
		return ifSeen
	case len(c.retained) == limits.MQTTRetainedMax:
		return keepPossibleCopy
	}
	c.retained[hash] = true
	return keep
}

func (c *copies) classifyIdentified(hash uint64, id, subscriptions int) disposition {
	if subscriptions < 2 {
		return keep
	}
	i := slices.IndexFunc(c.open, func(set copySet) bool { return set.Hash == hash && !slices.Contains(set.IDs, id) })
	if i < 0 {
		c.open = append(c.open[max(len(c.open)+1-limits.MQTTCopiesMax, 0):], copySet{hash, []int{id}})
		return keep
	}
	if c.open[i].IDs = append(c.open[i].IDs, id); len(c.open[i].IDs) >= subscriptions {
		c.open = slices.Delete(c.open, i, i+1)
	}
	return skip
}

func (c *copies) classifyAnonymous(hash uint64) disposition {
	equal := hash == c.last
	c.single = c.single || !equal && c.last != 0 && !c.lastCopy
	if c.last, c.lastCopy = hash, equal; equal && !c.single {
		return keepPossibleCopy
	}
	return keep
}
