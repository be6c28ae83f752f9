package hub

import (
	"container/list"

	"cairn/engine/format/mqtttopic"
	"cairn/engine/services/mqtt/state"
)

// goneCost is about the memory of a goneClient, besides its strings.
const goneCost = 224

// history remembers the latest clients whose sessions have ended, in memory only.
type history struct {
	byID mqtttopic.Names[*goneClient]
	// Each list has its oldest client first. They are separate so that scripts, which leave normally
	// under a new client ID each time, do not displace the clients that have failed.
	normal, abnormal list.List
	bytes, bytesMax  int64
}

type goneClient struct {
	id, user, address    string
	connectedAt, dropped int64
	left                 state.Departure
	element              *list.Element
}

func (g *goneClient) cost() int64 { return int64(goneCost + len(g.id) + len(g.user) + len(g.address)) }

func (g *goneClient) describe() Client {
	return Client{ID: g.id, User: g.user, Address: g.address, Gone: true, ConnectedAt: g.connectedAt, Left: g.left, Dropped: g.dropped}
}

func (h *history) listOf(g *goneClient) *list.List {
	if g.left.Reason == state.ReasonNormal {
		return &h.normal
	}
	return &h.abnormal
}

// add takes a session that ends. Its client is not in the history, because each connection calls take.
func (h *history) add(x *state.Session) {
	g := &goneClient{id: x.ID, user: x.User, address: x.Address, connectedAt: x.ConnectedAt, dropped: x.Dropped, left: x.Left}
	g.element = h.listOf(g).PushBack(g)
	h.byID.Set(g.id, g)
	h.bytes += g.cost()
	for h.bytes > h.bytesMax {
		longer := &h.normal
		if h.abnormal.Len() > longer.Len() {
			longer = &h.abnormal
		}
		h.take(longer.Front().Value.(*goneClient).id)
	}
}

// take removes a client, and returns how it has left, or the zero value.
func (h *history) take(id string) state.Departure {
	g, found := h.byID.Delete(id)
	if !found {
		return state.Departure{}
	}
	h.listOf(g).Remove(g.element)
	h.bytes -= g.cost()
	return g.left
}
