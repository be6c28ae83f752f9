package kafkaserver

import (
	"slices"
	"strings"

	"cairn/engine/auth/acl"
	"cairn/engine/broker/group"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ListGroups (16), versions 0 to 5: lists the groups that this broker coordinates, filtered by
// state (version 4) and by type (version 5). Both filters ignore case, and an empty filter matches
// everything. While this broker is loading any partition of __consumer_offsets, the response is
// COORDINATOR_LOAD_IN_PROGRESS. A client that may not describe the cluster sees only the groups
// that it may describe.

const classicType, servedType, shareType = "classic", "consumer", "share"

func (s *Server) handle16ListGroups(r *request) {
	req := r.body.(*kmsg.ListGroupsRequest)
	wanted := func(kind string) bool {
		return len(req.TypesFilter) == 0 || slices.ContainsFunc(req.TypesFilter, func(t string) bool { return strings.EqualFold(t, kind) })
	}
	all, sees := r.permitsCluster(acl.Describe), r.permits(acl.Describe, acl.Group)
	s.deps.Groups.List(r.context(), req.StatesFilter, func(list []group.Listed, err *kerr.Error) {
		resp := kmsg.NewPtrListGroupsResponse()
		resp.ErrorCode = groupCode(err)
		resp.Groups = make([]kmsg.ListGroupsResponseGroup, 0, len(list))
		for _, l := range list {
			kind := classicType
			if l.Served {
				kind = servedType
			} else if l.Share {
				kind = shareType
			}
			if !wanted(kind) || !all && !sees(l.Group) {
				continue
			}
			g := kmsg.NewListGroupsResponseGroup()
			g.Group, g.ProtocolType, g.GroupState, g.GroupType = l.Group, l.ProtocolType, l.State, kind
			resp.Groups = append(resp.Groups, g)
		}
		r.respondOwned(resp)
	})
}
