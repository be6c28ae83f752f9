package diskguard

import (
	"encoding/json"

	"cairn/engine/control/doctor"
	"cairn/engine/ensemble/membership"
)

// statusRequest asks a node about its disks. An older release takes it for a request to describe the
// cluster, and its response decodes as the status of a node without stalls.
type statusRequest struct {
	membership.Request
	Stalls bool `json:"disk_stalls"`
}

type status struct {
	Stalls []doctor.Stall `json:"disk_stalls,omitempty"`
	// Releases up to 5dc0186c decide by these two fields whether this node can replace them.
	Serving  bool `json:"serving"`
	Impaired bool `json:"disk_impaired,omitempty"`
}

// Requester sends a request to HandlePeerRequest on another node, and does not block.
type Requester func(to uint64, request []byte, done func([]byte, error))

func (send Requester) stalls(from, to uint64, done func([]doctor.Stall)) {
	request, _ := json.Marshal(statusRequest{membership.Request{Server: from, Disk: "-", Cluster: true}, true}) // cannot fail
	send(to, request, func(b []byte, _ error) {
		var s status
		_ = json.Unmarshal(b, &s) // other findings report a node that does not respond
		done(s.Stalls)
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
		Serving: r != nil && r.Ensemble.Serving(), Stalls: v.stalls, Impaired: v.withdrawn || v.impaired,
	})
	return b
}
