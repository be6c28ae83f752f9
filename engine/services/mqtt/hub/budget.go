package hub

import (
	"cmp"
	"slices"

	"cairn/engine/services/mqtt/packet"
	"cairn/engine/services/mqtt/state"
)

func (h *Hub) freeSessionMemory() int64 {
	return h.cfg.Limits.SessionMemory - h.state.Usage.SessionMemory
}

// reserve evicts the sessions of other clients until the given number of bytes is free: by their
// state.Session.Rank, and then the longest absent. It counts a refusal if that fails.
//
// A user who has half of the memory displaces no other user's sessions.
func (h *Hub) reserve(bytes int64, clientID, user string) bool {
	enough := func() bool { return bytes <= max(h.freeSessionMemory(), 0) }
	confined := len(h.state.UserMemory) > 1 && h.state.UserMemory[user]+bytes > h.cfg.Limits.SessionMemory/2
	for rank := 0; rank < state.Ranks && !enough(); rank++ {
		if confined || rank == state.Ranks-1 {
			for x := range h.state.Absent() {
				if enough() {
					break
				}
				if x.ID != clientID && (!confined || x.User == user) && x.Rank() <= rank {
					h.evict(x)
				}
			}
			continue
		}
		for !enough() { // the same without a scan
			x := h.state.NextOfRank(rank)
			if x == nil {
				break
			}
			if x.ID != clientID {
				h.evict(x)
			}
		}
	}
	if !enough() {
		h.count(state.RefusedSessions, 1, clientID)
	}
	return enough()
}

func (h *Hub) evict(x *state.Session) {
	if c := connOf(x); c != nil {
		c.end(packet.QuotaExceeded, state.ReasonEvicted)
	}
	x.Left = state.Departure{Reason: state.ReasonEvicted, At: h.log.Timestamp}
	h.count(state.EvictedSessions, 1, x.ID)
	h.deleteSession(x, state.DroppedEvicted)
}

// mayRetain reports whether a message fits the limits of retained messages, and counts a refusal.
func (h *Hub) mayRetain(m *state.Message) bool {
	usage, limits := &h.state.Usage, &h.cfg.Limits
	old, exists := h.state.Retained.Get(m.Topic)
	growth, bytesMax := int64(m.Size())-int64(old.Size), min(limits.RetainedBytes, limits.LogBytes/4)
	if m.Restored { // the backup may come from a larger disk
		bytesMax = limits.RetainedBytes
	}
	if exists || m.Restored {
		bytesMax = WithHeadroom(bytesMax)
	}
	switch {
	case len(m.Payload) == 0, growth <= 0:
	case usage.RetainedBytes+growth > bytesMax, !exists && usage.RetainedMemory+state.RetainedCost(m.Topic) > limits.RetainedMemory:
		h.count(state.RefusedRetained, 1, m.ClientID)
		return false
	}
	return true
}

// backlog is the queue of either a session or a group.
type backlog struct {
	*state.Queue
	session *state.Session
	group   *state.Group
	size    int64
}

// backlogs returns the queues that have a positive size, the smallest first.
func (h *Hub) backlogs(size func(*state.Queue) int64) (all []backlog) {
	add := func(b backlog) {
		if b.size = size(b.Queue); b.size > 0 {
			all = append(all, b)
		}
	}
	for _, x := range h.state.Sessions.From("") {
		add(backlog{Queue: &x.Queue, session: x})
	}
	for _, g := range h.state.Groups.From("") {
		add(backlog{Queue: &g.Queue, group: g})
	}
	slices.SortStableFunc(all, func(a, b backlog) int { return cmp.Compare(a.size, b.size) })
	return all
}

// cut drops a backlog's messages below a sequence number.
func (h *Hub) cut(b backlog, below int64, cause state.Cause) {
	if g := b.group; g != nil {
		h.count(cause, g.Undelivered(below), g.Filter)
		h.change(g.Persistent(), h.dispatchOf(g).completedBelow(below))
		return
	}
	x := b.session
	h.drop(x, cause, x.Undelivered(below))
	h.change(x.Persistent, &state.Cut{ClientID: x.ID, Sent: x.Sent, Below: below})
	if c := connOf(x); c != nil {
		c.gate(nil) // the remaining entries have new packet IDs
	}
}

// limitQueues cuts the longest queues to one length, if the queues exceed their memory. It frees an
// eighth, so that it runs rarely. It may end any connection.
func (h *Hub) limitQueues() {
	most := h.cfg.Limits.QueueMemory / state.EntryCost
	if int64(h.state.Usage.Entries) <= most {
		return
	}
	length := func(q *state.Queue) int64 { return int64(len(q.Entries)) }
	all, left := h.backlogs(length), most-most/8
	for i, b := range all {
		keep := min(b.size, left/int64(len(all)-i))
		if left -= keep; keep == b.size {
			continue
		}
		below := b.Tail() - keep
		if x := b.session; x != nil && x.Present { // the entries in flight stay
			below = min(below+max(x.Sent-x.Head, 0), b.Tail())
		}
		h.cut(b, below, state.DroppedMemory)
	}
	// What remains above the limit are packet IDs that clients have not acknowledged.
	for _, b := range slices.Backward(h.backlogs(length)) {
		if b.session != nil && int64(h.state.Usage.Entries) > most-most/32 {
			h.evict(b.session)
		}
	}
}
