package kafkaserver

import (
	"cairn/engine/kafka/wire"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DescribeCluster (60), versions 0 to 2: returns the brokers, the controller and the cluster id,
// like Metadata without topics. cairn has no separate controller endpoints, so a request for them
// gets MISMATCHED_ENDPOINT_TYPE. During a restore, the response has wire.RestoringTag.

// Endpoint types (KIP-919).
const (
	endpointBrokers     int8 = 1
	endpointControllers int8 = 2
)

func (s *Server) handle60DescribeCluster(r *request) {
	req := r.body.(*kmsg.DescribeClusterRequest)
	snap := s.deps.Catalog.Current()
	resp := kmsg.NewPtrDescribeClusterResponse()
	resp.ControllerID, resp.ClusterID, resp.EndpointType = -1, snap.ClusterID, req.EndpointType
	resp.ClusterAuthorizedOperations = notRequested
	if r.version >= 1 && req.EndpointType != endpointBrokers {
		text := "this is a broker endpoint; other endpoint types are not supported"
		resp.ErrorCode, resp.ErrorMessage = kerr.UnsupportedEndpointType.Code, &text
		if req.EndpointType == endpointControllers {
			resp.ErrorCode = kerr.MismatchedEndpointType.Code
		}
		r.respond(resp)
		return
	}
	if snap.Restoring {
		resp.UnknownTags.Set(wire.RestoringTag, nil)
	}
	resp.ControllerID = s.controllerID(snap)
	resp.ClusterAuthorizedOperations = r.onCluster(req.IncludeClusterAuthorizedOperations)
	for _, n := range s.nodes(r.conn, snap) {
		b := kmsg.NewDescribeClusterResponseBroker()
		b.NodeID, b.Host, b.Port, b.Rack = n.id, n.host, n.port, n.rack
		resp.Brokers = append(resp.Brokers, b)
	}
	r.respond(resp)
}
