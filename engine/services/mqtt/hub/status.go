package hub

import (
	"slices"
	"strings"
	"time"

	"cairn/engine/services/mqtt/state"
)

// DropReasons has the keys of Status.Dropped.
var DropReasons = map[state.Cause]string{
	state.DroppedSlow: "slow-subscriber", state.DroppedMemory: "queue-limit", state.DroppedLog: "log-limit",
	state.DroppedFeed: "source-behind", state.DroppedSession: "session-ended", state.DroppedExpired: "expired",
	state.DroppedTooLarge: "too-large", state.DroppedDamage: "damaged", state.DroppedDiskFull: "disk-full",
	state.DroppedEvicted: "evicted", state.DroppedForbidden: "not-authorized",
}

// Status describes the hub.
type Status struct {
	// Node is set by the caller.
	Node                                                              int32
	Connections, Sessions, Subscriptions, Retained, Queued            int
	MemoryBytes, MemoryBytesMax, RetainedBytes, LogBytes, LogBytesMax int64
	// Received and Sent count messages since this hub started.
	Received, Sent int64
	// Dropped counts messages and Refused counts requests, by reason. Evicted counts sessions. These
	// three continue from earlier hubs.
	Dropped, Refused map[string]int64
	Evicted          int64
	DiskFull         bool
	Feeds            []state.Feed
	// Tallies has the details of those counts. Their times compare with Now.
	Tallies [state.Causes]state.Tally
	Now     state.Time
	// Losses names the clients that have lost the part of a tally that is not acknowledged.
	Losses [state.Causes][]state.Loss
	// Disconnects counts the connections that have ended since this hub started, by reason.
	Disconnects map[string]int64
	Conflicts   []Conflict
	NearLimits  []NearLimit
}

// Status returns the current status.
func (h *Hub) Status() Status {
	s := h.totals()
	s.Conflicts, s.NearLimits, s.Disconnects = h.conflicts.report(h.now), h.usage.nearLimits(), map[string]int64{}
	for why := state.ReasonNormal; why < state.Reasons; why++ {
		s.Disconnects[why.String()] = h.traffic.disconnects[why]
	}
	for cause, losses := range h.state.Losses {
		s.Losses[cause] = slices.Clone(losses)
	}
	return s
}

// totals returns the part of the status that needs no scan.
func (h *Hub) totals() Status {
	usage, limits := h.state.Usage, h.cfg.Limits
	n := func(cause state.Cause) int64 { return h.state.Tallies[cause].Count }
	s := Status{
		Connections: h.connections, Sessions: h.state.Sessions.Len(), Subscriptions: usage.Subscriptions,
		Retained: h.state.Retained.Len(), Queued: usage.Entries,
		MemoryBytes:    usage.SessionMemory + usage.RetainedMemory + int64(usage.Entries)*state.EntryCost,
		MemoryBytesMax: limits.SessionMemory + limits.RetainedMemory + limits.QueueMemory,
		RetainedBytes:  usage.RetainedBytes, LogBytes: h.reclaimer.logBytes(), LogBytesMax: limits.LogBytes,
		Received: h.received, Sent: h.sent, Evicted: n(state.EvictedSessions), DiskFull: h.diskFull, Tallies: h.state.Tallies, Now: h.now,
		Dropped: map[string]int64{},
		Refused: map[string]int64{
			"not-authorized": n(state.RefusedDenied), "session-owner": n(state.RefusedOwner), "session-limit": n(state.RefusedSessions),
			"retained-limit": n(state.RefusedRetained), "disk-full": n(state.RefusedDiskFull), "malformed": n(state.RefusedMalformed),
			"too-large": n(state.RefusedTooLarge),
		},
	}
	for cause, reason := range DropReasons {
		s.Dropped[reason] = n(cause)
	}
	for _, x := range h.state.Sessions.From("") {
		if !isTap(x) { // taps sort first
			break
		}
		s.Sessions, s.Subscriptions = s.Sessions-1, s.Subscriptions-len(x.Subscriptions)
	}
	for _, f := range h.state.Feeds {
		s.Feeds = append(s.Feeds, *f)
	}
	return s
}

// ClientQuery selects sessions.
type ClientQuery struct {
	// ID selects one client. Contains is a part of the client ID. After continues a list.
	ID, Contains, After string
	ConnectedOnly       bool
	// WithGone adds the recent clients whose sessions have ended.
	WithGone bool
	// Limit is at most 1,000, which is also the default.
	Limit int
}

// Client describes a session. Without a connection, Address and ConnectedAt are those of the latest
// one, and the other fields about a connection are zero.
type Client struct {
	ID, User, Address, Transport   string
	Node                           int32
	Version                        byte
	Connected, Persistent, HasWill bool
	// Gone means that the session has ended.
	Gone bool
	// ConnectedAt is in Unix milliseconds, or 0 if it is unknown.
	ConnectedAt int64
	// Left is the end of the latest connection that has ended.
	Left state.Departure
	// Since is how long the client has been connected or absent.
	Since         time.Duration
	KeepAlive     uint16 // seconds
	SessionExpiry uint32 // seconds
	// Subscriptions has the first 20, or the first 1,000 if the query has an ID.
	SubscriptionCount       int
	Subscriptions           []Subscription
	Queued, InFlight        int
	Received, Sent, Dropped int64
}

// Subscription describes a subscription.
type Subscription struct {
	Filter string
	QoS    byte
}

// Clients returns a page of sessions, ordered by client ID.
func (h *Hub) Clients(q ClientQuery) (page []Client, more bool) {
	page, more = h.sessions(q)
	if !q.WithGone || q.ConnectedOnly {
		return page, more
	}
	sessions := len(page)
	for id, entry := range h.history.byID.From(max(q.ID, q.After)) {
		beyondPage := more && id > page[sessions-1].ID
		if beyondPage || (q.ID != "" && id != q.ID) || len(page) > sessions+pageLimit(q.Limit) {
			break
		}
		if id != q.After && strings.Contains(id, q.Contains) {
			page = append(page, entry.describe())
		}
	}
	slices.SortFunc(page, func(a, b Client) int { return strings.Compare(a.ID, b.ID) })
	n := min(len(page), pageLimit(q.Limit))
	return page[:n], more || n < len(page)
}

func (h *Hub) sessions(q ClientQuery) (page []Client, more bool) {
	shown, bytes := 20, 0
	if q.ID != "" {
		shown = pageItemsMax
	}
	for id, x := range h.state.Sessions.From(max(q.ID, q.After)) {
		switch {
		case q.ID != "" && id != q.ID:
			return page, false
		case id == q.After || isTap(x) || q.ConnectedOnly && !x.Present || !strings.Contains(id, q.Contains):
			continue
		case len(page) == pageLimit(q.Limit) || bytes > pageBytes:
			return page, true
		}
		client := h.describe(x)
		for _, sub := range x.Subscriptions[:min(shown, len(x.Subscriptions))] {
			if bytes += len(sub.Filter); bytes <= pageBytes {
				client.Subscriptions = append(client.Subscriptions, Subscription{sub.Filter, sub.Options.QoS()})
			}
		}
		page, bytes = append(page, client), bytes+len(id)
	}
	return page, false
}

func (h *Hub) describe(x *state.Session) Client {
	d, since := Client{
		ID: x.ID, User: x.User, Connected: x.Present, Persistent: x.Expiry > 0, HasWill: len(x.Will) > 0, KeepAlive: x.KeepAlive,
		SessionExpiry: x.Expiry, SubscriptionCount: len(x.Subscriptions), Queued: len(x.Entries), Dropped: x.Dropped,
		Address: x.Address, ConnectedAt: x.ConnectedAt, Left: x.Left,
	}, x.Since
	for _, sub := range x.Subscriptions {
		if sub.Group != nil {
			d.Queued += len(sub.Group.Entries)
		}
	}
	if c := connOf(x); c != nil {
		d.Address, d.Transport, d.Node, d.Version = c.who.Address, c.who.Transport, c.node, c.version
		d.InFlight, d.Received, d.Sent, since = c.window.inFlight, c.received, c.sent, c.since
		d.ConnectedAt = h.log.Timestamp - int64(h.now-c.since) // the clock may have been set since
	}
	d.Since = time.Duration(max(h.now-since, 0)) * time.Millisecond
	return d
}
