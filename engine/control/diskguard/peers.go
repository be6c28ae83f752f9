package diskguard

import (
	"encoding/json"

	"cairn/engine/control/doctor"
)

// statusRequest asks a node about its disks.
type statusRequest struct {
	Stalls bool `json:"disk_stalls"`
}

type status struct {
	Stalls []doctor.Stall `json:"disk_stalls,omitempty"`
}

// Requester sends a request to HandlePeerRequest on another node, and does not block.
type Requester func(to uint64, request []byte, done func([]byte, error))

func (send Requester) stalls(to uint64, done func([]doctor.Stall)) {
	request, _ := json.Marshal(statusRequest{Stalls: true}) // cannot fail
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
	b, _ := json.Marshal(status{Stalls: g.view.Load().stalls}) // cannot fail
	return b
}
