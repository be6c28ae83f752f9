package diskguard

import (
	"encoding/json"
	"slices"
	"time"

	"cairn/engine/doctor"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/membership"
	"cairn/engine/ensemble/quorum"
)

// pollInterval is how often a stalled or withdrawn node asks the other voters for their status.
const pollInterval = 2 * time.Second

// statusRequest asks a node about its disks. An older release takes it for a request to describe the
// cluster, and its response decodes as the status of a node without stalls.
type statusRequest struct {
	membership.Question
	Stalls bool `json:"disk_stalls"`
}

type status struct {
	Serving bool           `json:"serving"`
	Stalls  []doctor.Stall `json:"disk_stalls,omitempty"`
	// Impaired means that the node cannot take over roles. It is set from half the timeout on, because
	// disks that hang together do not reach the timeout at the same moment.
	Impaired bool `json:"disk_impaired,omitempty"`
}

// Requester sends a request to HandlePeerRequest on another node, and does not block.
type Requester func(to uint64, request []byte, done func([]byte, error))

func (send Requester) status(from, to uint64, done func(s status, ok bool)) {
	request, _ := json.Marshal(statusRequest{membership.Question{Server: from, Disk: "-", Cluster: true}, true}) // cannot fail
	send(to, request, func(b []byte, err error) {
		var s status
		ok := err == nil && json.Unmarshal(b, &s) == nil
		done(s, ok)
	})
}

// HandlePeerRequest responds to another node's Guard. It returns nil for any other request.
func (g *Guard) HandlePeerRequest(request []byte) []byte {
	var q statusRequest
	if json.Unmarshal(request, &q) != nil || !q.Stalls {
		return nil
	}
	v, r := g.view.Load(), g.roles.Load()
	b, _ := json.Marshal(status{ // cannot fail
		Serving: r != nil && r.Ensemble.Serving(), Stalls: v.stalls, Impaired: v.withdrawn || slices.Max(v.ages) >= g.timeout/2,
	})
	return b
}

// voters tracks the health of the other voters. Only the event loop uses it.
type voters struct {
	members func() ensemble.Status
	request Requester
	post    func(func())
	known   map[uint64]*voter
}

type voter struct {
	pollAt  time.Duration
	polling bool
	// The results of the last two polls.
	healthy, healthyBefore bool
}

// healthyMajority polls the other voters while that is needed, and reports whether they can serve
// without this node. A withdrawn node overlooks one failed poll, but also requires that they do serve.
func (v *voters) healthyMajority(now time.Duration, needed, withdrawn bool) bool {
	if !needed {
		clear(v.known)
		return false
	}
	members, healthy := v.members(), 0
	for _, id := range members.Voters {
		if id == members.Box {
			continue
		}
		other := v.known[id]
		if other == nil {
			other = &voter{}
			v.known[id] = other
		}
		if other.healthy || withdrawn && other.healthyBefore {
			healthy++
		}
		if other.polling || now < other.pollAt {
			continue
		}
		other.polling, other.pollAt = true, now+pollInterval
		v.request.status(members.Box, id, func(s status, ok bool) {
			v.post(func() {
				other.polling, other.healthyBefore = false, other.healthy
				other.healthy = ok && !s.Impaired && (s.Serving || !withdrawn)
			})
		})
	}
	return healthy >= quorum.Majority(len(members.Voters))
}
