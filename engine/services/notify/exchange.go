package notify

import (
	"context"
	"slices"
	"time"

	"cairn/engine/servicekit/host"
	"cairn/engine/servicekit/table"
	"cairn/engine/services/notify/alert"
)

const (
	stateQuery  = "notify"
	peerTimeout = 4 * time.Second
)

// stateRequest asks another node for its state of one target.
type stateRequest struct {
	Book string `json:"book"`
	// Changed, if not 0, is a node whose book the receiver fetches before it responds. A book may be
	// too large for a request.
	Changed int32 `json:"changed,omitempty"`
}

// state is the response to a stateRequest.
type state struct {
	Observation alert.Observation `json:"observation"`
	Book        alert.Book        `json:"book,omitempty"`
	Failures    failures          `json:"failures,omitzero"`
	// SincePing is the time since the node's latest successful ping, or 0 if it has sent none.
	SincePing time.Duration `json:"since_ping_ns,omitempty"`
}

// handleState responds to a stateRequest.
func (s *notifier) handleState(q stateRequest) (any, error) {
	workers, _ := s.current()
	i := slices.IndexFunc(workers, func(w *worker) bool { return w.bookID == q.Book })
	if i < 0 || s.ctx.Err() != nil {
		return nil, table.ErrNotFound
	}
	if q.Changed != 0 {
		s.node.exchange(s.ctx, []int32{q.Changed}, stateRequest{Book: q.Book})
	}
	return workers[i].state(), nil
}

// exchange merges the books of other nodes, and returns the states of those that have responded.
// A node that is down or lacks the target takes no part.
func (n *node) exchange(ctx context.Context, nodes []int32, q stateRequest) (states []*state) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	for _, r := range host.QueryOthers[state](ctx, n.env.Host, nodes, stateQuery, q) {
		if r.Err == nil && r.Value.Observation.Node == r.Node {
			states = append(states, &r.Value)
			n.books.merge(q.Book, r.Value.Book)
		}
	}
	return states
}
