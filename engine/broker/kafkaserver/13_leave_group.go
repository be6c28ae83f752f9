package kafkaserver

import (
	"cairn/engine/auth/acl"
	"cairn/engine/broker/group"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// LeaveGroup (13), versions 0 to 5: removes members from a group. Before version 3, a request has
// one member, whose error is the top-level error. From version 3 on it has several, each with its
// own result, and a static member can be identified by its instance id alone.

func (s *Server) handle13LeaveGroup(r *request) {
	req := r.body.(*kmsg.LeaveGroupRequest)
	if !r.may(acl.Read, acl.Group, req.Group) {
		resp := kmsg.NewPtrLeaveGroupResponse()
		resp.ErrorCode = kerr.GroupAuthorizationFailed.Code
		r.respond(resp)
		return
	}
	q := &group.Leave{Target: group.To(req.Group)}
	if r.version < 3 {
		q.Members = []group.Leaver{{MemberID: req.MemberID}}
	} else {
		for _, m := range req.Members {
			q.Members = append(q.Members, group.Leaver{MemberID: m.MemberID, InstanceID: m.InstanceID, Reason: orEmpty(m.Reason)})
		}
	}
	version := r.version
	s.deps.Groups.Submit(r.context(), q, func(response group.Response) {
		a := response.(*group.LeaveResponse)
		resp := kmsg.NewPtrLeaveGroupResponse()
		resp.ErrorCode = groupCode(a.Err)
		for _, m := range a.Members {
			if version < 3 {
				resp.ErrorCode = groupCode(m.Err)
				break
			}
			out := kmsg.NewLeaveGroupResponseMember()
			out.MemberID, out.InstanceID, out.ErrorCode = m.MemberID, m.InstanceID, groupCode(m.Err)
			resp.Members = append(resp.Members, out)
		}
		r.respondOwned(resp)
	})
}
