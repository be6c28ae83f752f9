package shareserver

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"

	"cairn/engine/broker/group"
	"cairn/engine/broker/kafkaserver"
	"cairn/engine/broker/share/sharegroup"
	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The limits of one request to another node.
const (
	relayStoresMax = 128
	relayBytesMax  = 64 << 10
)

// relay takes the leaders' loads and writes to the coordinators. Those for another node travel in
// batches, as JSON in kafkaserver.ShareStateTag of an otherwise empty AlterShareGroupOffsets
// request. Package peer's requests would cost a connection and a TLS handshake for each
// acknowledgement.
type relay struct {
	s     *Server
	mu    sync.Mutex // protects lanes and their fields
	lanes map[int32]*lane
}

// lane holds the stores that wait for a connection to one node. Each share-partition has at most
// one.
type lane struct {
	waiting []relayed
	senders int
}

type relayed struct {
	GroupID []byte           `json:"GroupID"` // need not be valid UTF-8
	Store   sharegroup.Store `json:"Store"`
	// Check is set if a coordinator sends Store.Offset to its leader, for Server.checkState.
	Check bool `json:"Check,omitempty"`
	// Posting replaces the state of a check.
	Posting *posting `json:"Posting,omitempty"`
	done    chan *sharegroup.Response
}

type relayedResponse struct {
	Code    int16               `json:"Code,omitempty"`
	Message string              `json:"Message,omitempty"`
	Offsets []sharegroup.Offset `json:"Offsets,omitempty"`
	Created bool                `json:"Created,omitempty"`
	Counted bool                `json:"Counted,omitempty"`
	// Waiting is the result of a check, if the node leads the partition.
	Waiting *int64 `json:"Waiting,omitempty"`
}

// coordinator returns the node that coordinates a group, or catalog.NoLeader.
func (r *relay) coordinator(id string) int32 {
	snap := r.s.deps.Catalog()
	if t := live(snap.Topic(catalog.GroupOffsetsTopic)); t != nil {
		return snap.LeaderOf(t.Partition(t.PartitionFor(id)))
	}
	return catalog.NoLeader
}

// store makes one attempt, and waits for the response.
func (r *relay) store(q *sharegroup.Store) *sharegroup.Response {
	if live(r.s.deps.Catalog().Topic(catalog.GroupOffsetsTopic)) == nil {
		return sharegroup.Refuse(kerr.GroupIDNotFound, "")
	}
	switch node := r.coordinator(q.Group); {
	case node == r.s.cfg.ID:
		return r.s.submit(q)()
	case node >= 0:
		if a, ok := receive(r.s.ctx, r.enqueue(node, q)); ok {
			return a
		}
	}
	return sharegroup.Refuse(kerr.CoordinatorNotAvailable, "")
}

func (r *relay) enqueue(node int32, q *sharegroup.Store) <-chan *sharegroup.Response {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.lanes == nil {
		r.lanes = map[int32]*lane{}
	}
	if r.lanes[node] == nil {
		r.lanes[node] = new(lane)
	}
	l, done := r.lanes[node], make(chan *sharegroup.Response, 1)
	l.waiting = append(l.waiting, relayed{GroupID: []byte(q.Group), Store: *q, done: done})
	if l.senders < connectionsMax && r.s.spawn(func() { r.run(node, l) }) {
		l.senders++
	}
	return done
}

// take returns the next batch. If there is none, the sender must end.
func (r *relay) take(l *lane) []relayed {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := batchLength(l.waiting)
	some := slices.Clone(l.waiting[:n])
	if l.waiting = slices.Delete(l.waiting, 0, n); n == 0 {
		l.senders--
	}
	return some
}

// batchLength returns how many of the stores fit into one request.
func batchLength(all []relayed) (n int) {
	for size := 0; n < min(len(all), relayStoresMax) && size < relayBytesMax; n++ {
		size += len(all[n].GroupID) + len(all[n].Store.State)
	}
	return n
}

// sendAll sends batches until one fails, and returns the responses up to that one.
func (r *relay) sendAll(node int32, all []relayed) (responses []relayedResponse) {
	for len(all) > 0 {
		n := batchLength(all)
		some, err := r.send(r.s.ctx, node, all[:n])
		if err != nil {
			break
		}
		all, responses = all[n:], append(responses, some...)
	}
	return responses
}

func (r *relay) run(node int32, l *lane) {
	for some := r.take(l); len(some) > 0; some = r.take(l) {
		responses, err := r.send(r.s.ctx, node, some)
		for i, q := range some {
			switch {
			case err != nil:
				q.done <- sharegroup.Refuse(kerr.CoordinatorNotAvailable, err.Error())
			case responses[i].Code != 0:
				q.done <- sharegroup.Refuse(kerr.TypedErrorForCode(responses[i].Code), responses[i].Message)
			case q.Store.Owner != 0 && q.Store.Sequence == 0 && len(responses[i].Offsets) != 1:
				q.done <- sharegroup.Refuse(kerr.CorruptMessage, "")
			default:
				q.done <- &sharegroup.Response{Offsets: responses[i].Offsets, Created: responses[i].Created, Counted: responses[i].Counted}
			}
		}
	}
}

func (r *relay) send(ctx context.Context, node int32, some []relayed) (responses []relayedResponse, err error) {
	req, resp := new(kmsg.AlterShareGroupOffsetsRequest), new(kmsg.AlterShareGroupOffsetsResponse)
	body, _ := json.Marshal(some) // cannot fail: numbers and bytes
	req.UnknownTags.Set(kafkaserver.ShareStateTag, body)
	if err := r.s.brokers.call(ctx, node, req, resp); err != nil {
		return nil, err
	}
	body, _ = kafkaserver.ShareState(&resp.UnknownTags)
	if json.Unmarshal(body, &responses) != nil || len(responses) != len(some) {
		return nil, fmt.Errorf("the response of node %d does not match the request", node)
	}
	return responses, nil
}

// serve handles a batch from another node.
func (r *relay) serve(c *kafkaserver.Call, body []byte) {
	var some []relayed
	resp := new(kmsg.AlterShareGroupOffsetsResponse)
	if json.Unmarshal(body, &some) != nil || len(some) > relayStoresMax {
		some, resp.ErrorCode = nil, kerr.InvalidRequest.Code
	}
	responses, pending := make([]relayedResponse, len(some)), make([]func() *sharegroup.Response, len(some))
	for i, q := range some {
		switch {
		case q.Posting != nil:
			r.s.board.put(*q.Posting)
		case q.Check:
			responses[i].Waiting = r.s.checkState(string(q.GroupID), q.Store.Offset)
		default:
			q.Store.Target = group.To(string(q.GroupID))
			pending[i] = r.s.submit(&q.Store)
		}
	}
	for i, wait := range pending {
		if wait != nil {
			a := wait()
			responses[i] = relayedResponse{Code: fail(a.Err, "").code, Message: a.Message, Offsets: a.Offsets, Created: a.Created, Counted: a.Counted}
		}
	}
	body, _ = json.Marshal(responses) // cannot fail: numbers, strings and bytes
	resp.UnknownTags.Set(kafkaserver.ShareStateTag, body)
	c.Respond(resp)
}
