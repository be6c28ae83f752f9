package kafkaserver

import (
	"fmt"

	"cairn/engine/auth/acl"
	"cairn/engine/broker/group"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DescribeGroups (15), versions 0 to 6: returns the state and members of groups.
//
// An unknown group is described as Dead, and from version 6 on also gets GROUP_ID_NOT_FOUND. Member
// metadata is returned only for Stable groups. Duplicate groups are described once.

func (s *Server) handle15DescribeGroups(r *request) {
	req := r.body.(*kmsg.DescribeGroupsRequest)
	if r.tooMany("groups", len(req.Groups), groupsPerRequestMax) {
		return
	}
	req.Groups = once(req.Groups)
	resp := kmsg.NewPtrDescribeGroupsResponse()
	resp.Groups = make([]kmsg.DescribeGroupsResponseGroup, len(req.Groups))
	g := gather{left: len(req.Groups) + 1, done: func() { r.respondOwned(resp) }}
	version, requested := r.version, req.IncludeAuthorizedOperations
	for i, id := range req.Groups {
		out := &resp.Groups[i]
		*out = kmsg.NewDescribeGroupsResponseGroup()
		out.Group, out.AuthorizedOperations = id, notRequested
		if !r.may(acl.Describe, acl.Group, id) {
			out.ErrorCode = kerr.GroupAuthorizationFailed.Code
			g.one()
			continue
		}
		authorized := r.operations(requested, groupOperations, acl.Group, id)
		s.deps.Groups.Submit(r.context(), &group.Describe{Target: group.To(id)}, func(response group.Response) {
			a := response.(*group.DescribeResponse)
			describeGroup(out, a, version)
			if a.Err == nil || a.Err == kerr.GroupIDNotFound {
				out.AuthorizedOperations = authorized
			}
			g.one()
		})
	}
	g.one()
}

func describeGroup(out *kmsg.DescribeGroupsResponseGroup, a *group.DescribeResponse, version int16) {
	switch {
	case a.Err == nil:
	case a.Err == kerr.GroupIDNotFound:
		out.State = group.Dead.String()
		if version >= 6 {
			text := fmt.Sprintf("Group %s not found.", out.Group)
			out.ErrorCode, out.ErrorMessage = a.Err.Code, &text
		}
		return
	default:
		out.ErrorCode = a.Err.Code
		return
	}
	out.State, out.ProtocolType, out.Protocol = a.State.String(), a.ProtocolType, a.Protocol
	for _, m := range a.Members {
		d := kmsg.NewDescribeGroupsResponseGroupMember()
		d.MemberID, d.InstanceID, d.ClientID, d.ClientHost = m.ID, m.InstanceID, m.ClientID, m.ClientHost
		d.ProtocolMetadata, d.MemberAssignment = m.Metadata, m.Assignment
		out.Members = append(out.Members, d)
	}
}
