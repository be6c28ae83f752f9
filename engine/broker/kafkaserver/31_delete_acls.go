package kafkaserver

import (
	"slices"

	"cairn/engine/auth/acl"
	"cairn/engine/broker/controller"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// DeleteAcls (31), versions 0 to 3: deletes the ACLs that match the filters and returns them. They
// no longer apply on this node when the response is sent. Without an authorizer, each filter gets
// SECURITY_DISABLED.

func (s *Server) handle31DeleteACLs(r *request) {
	req := r.body.(*kmsg.DeleteACLsRequest)
	respond := func(results []controller.DeletedACLs) {
		resp := kmsg.NewPtrDeleteACLsResponse()
		for _, result := range results {
			out := kmsg.NewDeleteACLsResponseResult()
			out.ErrorCode, out.ErrorMessage = refusal(result.Err)
			for _, b := range result.ACLs {
				one := kmsg.NewDeleteACLsResponseResultMatchingACL()
				one.ResourceType, one.ResourceName, one.ResourcePatternType = kmsg.ACLResourceType(b.Type), b.Name, kmsg.ACLResourcePatternType(b.Pattern)
				one.Principal, one.Host, one.Operation, one.PermissionType = b.Principal, b.Host, kmsg.ACLOperation(b.Operation), kmsg.ACLPermissionType(b.Permission)
				out.MatchingACLs = append(out.MatchingACLs, one)
			}
			resp.Results = append(resp.Results, out)
		}
		r.respondOwned(resp)
	}
	if err := r.mayChangeACLs(); err != nil {
		respond(slices.Repeat([]controller.DeletedACLs{{Err: err}}, len(req.Filters)))
		return
	}
	if r.tooMany("filters", len(req.Filters), filtersPerRequestMax) {
		return
	}
	filters := make([]acl.Filter, 0, len(req.Filters))
	for _, f := range req.Filters {
		filters = append(filters, acl.Filter{
			Type: acl.ResourceType(f.ResourceType), Pattern: acl.PatternType(f.ResourcePatternType), Name: f.ResourceName,
			Principal: f.Principal, Host: f.Host, Operation: acl.Operation(f.Operation), Permission: acl.Permission(f.PermissionType),
		})
	}
	if err := r.mayDeleteACLs(filters); err != nil {
		respond(slices.Repeat([]controller.DeletedACLs{{Err: err}}, len(filters)))
		return
	}
	s.deps.ACLs.DeleteACLs(filters, func(results []controller.DeletedACLs) { s.whenRecent(func() { respond(results) }) })
}
