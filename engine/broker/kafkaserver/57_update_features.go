package kafkaserver

import (
	"fmt"

	"cairn/engine/auth/acl"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// UpdateFeatures (57), versions 0 to 2: in Kafka, sets the cluster's feature levels. cairn raises
// its feature levels automatically, so this handler changes nothing. It rejects every level other
// than 0, and accepts level 0 (disable) without effect. From version 2 on, the first error is the
// top-level error.

func (s *Server) handle57UpdateFeatures(r *request) {
	req := r.body.(*kmsg.UpdateFeaturesRequest)
	resp := kmsg.NewPtrUpdateFeaturesResponse()
	if !r.mayCluster(acl.Alter) {
		resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		r.respond(resp)
		return
	}
	var first *string
	for _, f := range req.FeatureUpdates {
		result := kmsg.NewUpdateFeaturesResponseResult()
		result.Feature = f.Feature
		if f.MaxVersionLevel != 0 {
			text := fmt.Sprintf("cannot update feature %.64q: cairn raises feature levels automatically once all nodes support them", f.Feature)
			result.ErrorCode, result.ErrorMessage = kerr.InvalidUpdateVersion.Code, &text
			if first == nil {
				first = &text
			}
		}
		resp.Results = append(resp.Results, result)
	}
	if first != nil && r.version >= 2 {
		resp.ErrorCode, resp.ErrorMessage = kerr.InvalidUpdateVersion.Code, first
	}
	r.respond(resp)
}
