package kafkaserver

import (
	"bytes"
	"time"

	"cairn/engine/auth/acl"
	"cairn/engine/broker/group"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// JoinGroup (11), versions 0 to 9: a member joins or rejoins a group, and waits for the next
// generation.
//
// Package group implements the rules: MEMBER_ID_REQUIRED for new dynamic members (version 4,
// KIP-394), static members (version 5, KIP-345), the member list for the leader only, and
// skipAssignment (version 9, KIP-814). The request waits until all members have joined, at most for
// the longest rebalance timeout of any member. If the client disconnects meanwhile, its member
// remains until its session expires.

func (s *Server) handle11JoinGroup(r *request) {
	req := r.body.(*kmsg.JoinGroupRequest)
	if !r.may(acl.Read, acl.Group, req.Group) {
		resp := kmsg.NewPtrJoinGroupResponse()
		resp.ErrorCode, resp.Generation = kerr.GroupAuthorizationFailed.Code, -1
		if r.version < 7 {
			resp.Protocol = new(string)
		}
		r.respond(resp)
		return
	}
	q := &group.Join{
		Target: group.To(req.Group), Version: r.version, MemberID: req.MemberID, InstanceID: req.InstanceID,
		ClientID: r.clientID, ClientHost: r.clientHost(),
		Session:      time.Duration(req.SessionTimeoutMillis) * time.Millisecond,
		Rebalance:    time.Duration(req.RebalanceTimeoutMillis) * time.Millisecond,
		ProtocolType: req.ProtocolType, Reason: orEmpty(req.Reason),
	}
	for _, p := range req.Protocols {
		q.Protocols = append(q.Protocols, group.Protocol{Name: p.Name, Metadata: bytes.Clone(p.Metadata)})
	}
	if !r.park() {
		return
	}
	version := r.version
	s.deps.Groups.Submit(r.context(), q, func(response group.Response) {
		a := response.(*group.JoinResponse)
		resp := kmsg.NewPtrJoinGroupResponse()
		resp.ErrorCode, resp.Generation, resp.ProtocolType, resp.Protocol = groupCode(a.Err), a.Generation, a.ProtocolType, a.Protocol
		resp.LeaderID, resp.MemberID, resp.SkipAssignment = a.Leader, a.MemberID, a.SkipAssignment
		if version >= 7 && resp.Protocol != nil && *resp.Protocol == "" {
			resp.Protocol = nil
		}
		for _, m := range a.Members {
			out := kmsg.NewJoinGroupResponseMember()
			out.MemberID, out.InstanceID, out.ProtocolMetadata = m.ID, m.InstanceID, m.Metadata
			resp.Members = append(resp.Members, out)
		}
		r.respondOwned(resp)
	})
}
