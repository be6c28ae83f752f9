package scrub

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"cairn/engine/broker/peer"
	"cairn/engine/storage/damage"
)

// RequestName is the name of the inter-broker request that starts a scrub or queries its status.
const RequestName = "scrub"

// peerRequest asks a node for its Status. If Start is set, the node also starts a scrub pass.
type peerRequest struct {
	Start *Request `json:"Start,omitempty"`
}

// Handler returns the handler for scrub requests from other brokers.
func (s *Scrubber) Handler() peer.Handler {
	return peer.NewHandler(func(_ int32, q peerRequest, done func(Status, error)) { done(s.serve(q), nil) })
}

func (s *Scrubber) serve(q peerRequest) Status {
	if q.Start == nil {
		return s.Status()
	}
	// taken before the start, so that the caller can tell new repairs from earlier repairs
	before := s.Status()
	if err := s.Start(*q.Start); err != nil {
		return Status{Node: s.deps.Node, Error: err.Error()}
	}
	before.Running, before.Requested, before.Bytes, before.Accepted = true, true, 0, nil
	return before
}

// Cluster is the response to GET /scrub.
type Cluster struct {
	Nodes []Status `json:"nodes"` // sorted by node id
}

// responseTime is how long another node may take to respond.
const responseTime = 3 * time.Second

// ClusterStatus asks all nodes for their status.
func (s *Scrubber) ClusterStatus() Cluster { return s.requestAll(peerRequest{}) }

func (s *Scrubber) requestAll(q peerRequest) Cluster {
	all := map[int32]Status{}
	var responses chan Status
	if k := s.deps.Kafka; k != nil && k.Peers != nil {
		others := k.Brokers()
		delete(others, s.deps.Node)
		responses = make(chan Status, len(others))
		for id, registered := range others {
			if all[id] = (Status{Node: id, Error: "no response in time"}); !registered {
				responses <- Status{Node: id, Error: "the node is offline"}
				continue
			}
			peer.Request(k.Peers, id, RequestName, q, func(status Status, err error) {
				if status.Node = id; err != nil {
					status = Status{Node: id, Error: err.Error()}
				}
				responses <- status
			})
		}
	}
	c := Cluster{Nodes: []Status{s.serve(q)}}
	late := time.NewTimer(responseTime)
	defer late.Stop()
	for waiting := len(all); waiting > 0; waiting-- {
		select {
		case status := <-responses:
			all[status.Node] = status
		case <-late.C:
			waiting = 0
		}
	}
	for _, status := range all {
		c.Nodes = append(c.Nodes, status)
	}
	slices.SortFunc(c.Nodes, func(a, b Status) int { return cmp.Compare(a.Node, b.Node) })
	return c
}

// StartAll starts a scrub pass on all nodes. It returns ErrInvalid for a bad request.
func (s *Scrubber) StartAll(request Request) (Cluster, error) {
	if request == (Request{AcceptLoss: true, Znodes: true}) {
		return s.acceptZnodeLoss()
	}
	if err := s.validate(request); err != nil {
		return Cluster{}, err
	}
	return s.requestAll(peerRequest{Start: &request}), nil
}

// reportsBytesMax limits the JSON size of a list of reports. A Status has two such lists, and must
// fit in one inter-node message.
const reportsBytesMax = 28 << 10

// mostUrgent returns as many reports as fit in reportsBytesMax: unrepaired files first, then the
// latest repairs.
func mostUrgent(all []damage.Report) (kept []damage.Report, omitted int) {
	var repaired []damage.Report
	for _, r := range all {
		if r.State == damage.Repaired {
			repaired = append(repaired, r)
		} else {
			kept = append(kept, r)
		}
	}
	slices.Reverse(repaired)
	kept = append(kept, repaired...)
	size := 0
	for i, r := range kept {
		b, _ := json.Marshal(r) // cannot fail: a report has only strings and a number
		if size += len(b) + 1; size > reportsBytesMax {
			return kept[:i], len(kept) - i
		}
	}
	return kept, 0
}
