package kafkaserver

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ApiVersions (18), versions 0 to 5: lists the supported APIs and versions.
//
// The response header is always version 0. A request with an unknown version gets a version 0
// response with UNSUPPORTED_VERSION and the full list (conn.unknownApiVersions). From version 3 on,
// a malformed client software name or version gets INVALID_REQUEST (KIP-511). Produce is advertised
// from version 0, although versions 0 to 2 are rejected (KAFKA-18659).
//
// The response also lists the cluster's features and their levels, from which clients choose a
// transaction protocol. The Java client accepts new levels only with a new features epoch, so the
// epoch is the zxid of the cluster metadata, which increases with every change. Features with a
// minimum level of 0 are listed only from version 4 on, because older clients cannot parse them
// (KAFKA-17011).
//
// In version 5, a client may name the cluster and the node that it expects. If the address now leads
// to another node, the client gets REBOOTSTRAP_REQUIRED (KIP-1242).

var softwareName = regexp.MustCompile(`^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$`)

func (s *Server) handle18ApiVersions(r *request) {
	req := r.body.(*kmsg.ApiVersionsRequest)
	snap := s.deps.Catalog.Current()
	if err := checkApiVersions(req, snap.ClusterID, s.cfg.BrokerID); err != nil {
		resp := kmsg.NewPtrApiVersionsResponse()
		resp.ErrorCode = err.Code
		r.respond(resp)
		return
	}
	if r.version >= 3 {
		r.conn.software.Store(shown(req.ClientSoftwareName + " " + req.ClientSoftwareVersion))
	}
	resp := s.apiVersions(codeNone)
	resp.FinalizedFeaturesEpoch = snap.Zxid
	features := catalog.Features()
	maps.DeleteFunc(features, func(name string, _ [2]int16) bool { return strings.HasPrefix(name, "cairn.") })
	for _, name := range slices.Sorted(maps.Keys(features)) {
		levels := features[name]
		if r.version >= 4 {
			resp.SupportedFeatures = append(resp.SupportedFeatures, kmsg.ApiVersionsResponseSupportedFeature{Name: name, MinVersion: levels[0], MaxVersion: levels[1]})
		}
		if level := snap.Level(name); level > 0 {
			resp.FinalizedFeatures = append(resp.FinalizedFeatures, kmsg.ApiVersionsResponseFinalizedFeature{Name: name, MaxVersionLevel: level, MinVersionLevel: level})
		}
	}
	r.respond(resp)
}

// checkApiVersions validates a request. cluster is empty while a starting node does not know it.
func checkApiVersions(req *kmsg.ApiVersionsRequest, cluster string, node int32) *kerr.Error {
	switch {
	case req.Version >= 3 && !(softwareName.MatchString(req.ClientSoftwareName) && softwareName.MatchString(req.ClientSoftwareVersion)),
		req.Version >= 5 && (req.ClusterID == nil) != (req.NodeID == -1):
		return kerr.InvalidRequest
	case req.ClusterID != nil && (req.NodeID != node || cluster != "" && *req.ClusterID != cluster):
		return kerr.RebootstrapRequired
	}
	return nil
}

// apiVersions builds an ApiVersions response with the given error code.
func (s *Server) apiVersions(code int16) *kmsg.ApiVersionsResponse {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.ErrorCode = code
	resp.ApiKeys = make([]kmsg.ApiVersionsResponseApiKey, 0, len(s.table))
	for i := range s.table {
		a := &s.table[i]
		key := kmsg.NewApiVersionsResponseApiKey()
		key.ApiKey, key.MinVersion, key.MaxVersion = a.key, a.min, a.max
		resp.ApiKeys = append(resp.ApiKeys, key)
	}
	return resp
}
