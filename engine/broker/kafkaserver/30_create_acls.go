package kafkaserver

import (
	"slices"

	"cairn/engine/auth/acl"
	"cairn/engine/broker/controller"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// CreateAcls (30), versions 0 to 3: adds ACLs. They are in effect on this node when the response is
// sent. Without an authorizer, each ACL gets SECURITY_DISABLED.

// Per-request limits. MirrorMaker sends all of a cluster's ACLs in one request.
const (
	aclsPerRequestMax    = 10_000
	filtersPerRequestMax = 1000
)

func (s *Server) handle30CreateACLs(r *request) {
	req := r.body.(*kmsg.CreateACLsRequest)
	respond := func(results []controller.ACLResult) {
		resp := kmsg.NewPtrCreateACLsResponse()
		for _, result := range results {
			out := kmsg.NewCreateACLsResponseResult()
			out.ErrorCode, out.ErrorMessage = refusal(result.Err)
			resp.Results = append(resp.Results, out)
		}
		r.respondOwned(resp)
	}
	if err := r.mayChangeACLs(); err != nil {
		respond(slices.Repeat([]controller.ACLResult{{Err: err}}, len(req.Creations)))
		return
	}
	if r.tooMany("ACLs", len(req.Creations), aclsPerRequestMax) {
		return
	}
	acls := make([]acl.Binding, 0, len(req.Creations))
	for _, c := range req.Creations {
		acls = append(acls, acl.Binding{
			Type: acl.ResourceType(c.ResourceType), Pattern: acl.PatternType(c.ResourcePatternType), Name: c.ResourceName,
			Principal: c.Principal, Host: c.Host, Operation: acl.Operation(c.Operation), Permission: acl.Permission(c.PermissionType),
		})
	}
	if err := r.mayCreateACLs(acls); err != nil {
		respond(slices.Repeat([]controller.ACLResult{{Err: err}}, len(acls)))
		return
	}
	s.deps.ACLs.CreateACLs(acls, func(results []controller.ACLResult) { s.whenRecent(func() { respond(results) }) })
}

// mayChangeACLs returns nil if the client may change ACLs, and otherwise the error to respond with.
func (r *request) mayChangeACLs() *controller.Error {
	switch {
	case !r.conn.server.managesACLs():
		return &controller.Error{Kind: kerr.SecurityDisabled, Message: noAuthorizer}
	// ACLs that do not apply to this client apply to others, now or later, so only admins may change them.
	case r.conn.enforcedAuthorizer() == nil && !r.isAdmin(), !r.mayCluster(acl.Alter):
		return &controller.Error{Kind: kerr.ClusterAuthorizationFailed, Message: kerr.ClusterAuthorizationFailed.Description}
	}
	return nil
}
