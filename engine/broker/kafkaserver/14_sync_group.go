package kafkaserver

import (
	"bytes"

	"cairn/engine/auth/acl"
	"cairn/engine/broker/group"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// SyncGroup (14), versions 0 to 5: the group leader submits the assignment, and the other members
// wait for it. Each member receives its part once the high watermark has passed the assignment's
// record. From version 5 on, the protocol type and name are required and must match the group's.

func (s *Server) handle14SyncGroup(r *request) {
	req := r.body.(*kmsg.SyncGroupRequest)
	if r.version >= 5 && (req.ProtocolType == nil || req.Protocol == nil) {
		resp := kmsg.NewPtrSyncGroupResponse()
		resp.ErrorCode = kerr.InconsistentGroupProtocol.Code
		r.respond(resp)
		return
	}
	if !r.may(acl.Read, acl.Group, req.Group) {
		resp := kmsg.NewPtrSyncGroupResponse()
		resp.ErrorCode = kerr.GroupAuthorizationFailed.Code
		r.respond(resp)
		return
	}
	q := &group.Sync{
		Target: group.To(req.Group), Generation: req.Generation, MemberID: req.MemberID, InstanceID: req.InstanceID,
		ProtocolType: req.ProtocolType, Protocol: req.Protocol,
	}
	for _, a := range req.GroupAssignment {
		q.Assignments = append(q.Assignments, group.Assignment{MemberID: a.MemberID, Data: bytes.Clone(a.MemberAssignment)})
	}
	if !r.park() {
		return
	}
	s.deps.Groups.Submit(r.context(), q, func(response group.Response) {
		a := response.(*group.SyncResponse)
		resp := kmsg.NewPtrSyncGroupResponse()
		resp.ErrorCode, resp.ProtocolType, resp.Protocol, resp.MemberAssignment = groupCode(a.Err), a.ProtocolType, a.Protocol, a.Assignment
		r.respondOwned(resp)
	})
}
