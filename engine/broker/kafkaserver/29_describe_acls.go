package kafkaserver

import (
	"cairn/engine/auth/acl"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DescribeAcls (29), versions 0 to 3: returns the ACLs that match a filter, grouped by resource.
//
// Without an authorizer the response is SECURITY_DISABLED rather than an empty list, as in Kafka.
// User interfaces probe for that error, and MirrorMaker stops copying ACLs when it sees it.

// Kafka's two messages for SECURITY_DISABLED. The first is for DescribeAcls, and the second for
// CreateAcls and DeleteAcls.
const (
	noAuthorizerOnBroker = "No Authorizer is configured on the broker"
	noAuthorizer         = "No Authorizer is configured."
)

func (s *Server) handle29DescribeACLs(r *request) {
	req := r.body.(*kmsg.DescribeACLsRequest)
	resp := kmsg.NewPtrDescribeACLsResponse()
	refuse := func(kind *kerr.Error, text string) {
		resp.ErrorCode, resp.ErrorMessage = kind.Code, &text
		r.respond(resp)
	}
	filter := acl.Filter{
		Type: acl.ResourceType(req.ResourceType), Pattern: acl.PatternType(req.ResourcePatternType), Name: req.ResourceName,
		Principal: req.Principal, Host: req.Host, Operation: acl.Operation(req.Operation), Permission: acl.Permission(req.PermissionType),
	}
	switch fault := filter.Fault(); {
	case !s.managesACLs():
		refuse(kerr.SecurityDisabled, noAuthorizerOnBroker)
		return
	case !r.mayCluster(acl.Describe):
		refuse(kerr.ClusterAuthorizationFailed, kerr.ClusterAuthorizationFailed.Description)
		return
	case fault != "":
		refuse(kerr.InvalidRequest, fault)
		return
	}
	var last *kmsg.DescribeACLsResponseResource
	for b := range s.deps.Catalog.Current().ACLs.Matching(filter) {
		if last == nil || acl.ResourceType(last.ResourceType) != b.Type || acl.PatternType(last.ResourcePatternType) != b.Pattern || last.ResourceName != b.Name {
			res := kmsg.NewDescribeACLsResponseResource()
			res.ResourceType, res.ResourceName, res.ResourcePatternType = kmsg.ACLResourceType(b.Type), b.Name, kmsg.ACLResourcePatternType(b.Pattern)
			resp.Resources = append(resp.Resources, res)
			last = &resp.Resources[len(resp.Resources)-1]
		}
		one := kmsg.NewDescribeACLsResponseResourceACL()
		one.Principal, one.Host, one.Operation, one.PermissionType = b.Principal, b.Host, kmsg.ACLOperation(b.Operation), kmsg.ACLPermissionType(b.Permission)
		last.ACLs = append(last.ACLs, one)
	}
	r.respond(resp)
}
