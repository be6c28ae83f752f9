package notify

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"cairn/engine/internal/services/notify/alert"
	"cairn/engine/internal/services/notify/target"
)

const (
	stateQuery    = "notify"
	shutdownQuery = "notify-shutdown"
	peerTimeout   = 4 * time.Second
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

// answer responds to a stateRequest.
func (s *notifier) answer(request json.RawMessage) (any, error) {
	var q stateRequest
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, err
	}
	workers, _ := s.current()
	i := slices.IndexFunc(workers, func(w *worker) bool { return w.bookID == q.Book })
	if i < 0 || s.ctx.Err() != nil {
		return nil, target.ErrNotFound
	}
	if q.Changed != 0 {
		s.node.exchange(s.ctx, []int32{q.Changed}, stateRequest{Book: q.Book})
	}
	return workers[i].state(), nil
}

// members returns the cluster's nodes as this node last knew them.
func (n *node) members() (ids []int32) {
	status := n.env.Ensemble.Status()
	for _, id := range slices.Concat(status.Voters, status.Learners) {
		ids = append(ids, int32(id))
	}
	return ids
}

// exchange merges the books of other nodes, and returns the states of those that have responded.
// A node that is down, lacks the target or runs an older release takes no part.
func (n *node) exchange(ctx context.Context, nodes []int32, q stateRequest) []*state {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	states := make([]*state, len(nodes))
	var requests sync.WaitGroup
	for i, id := range nodes {
		if id == n.id {
			continue
		}
		requests.Go(func() {
			if s := new(state); n.env.Host.Ask(ctx, id, stateQuery, q, s) == nil && s.Observation.Node == id {
				states[i] = s
				n.books.merge(q.Book, s.Book)
			}
		})
	}
	requests.Wait()
	return slices.DeleteFunc(states, func(s *state) bool { return s == nil })
}
