package kafkaserver

import (
	"cairn/engine/auth/acl"
	"cairn/engine/broker/group"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Heartbeat (12), versions 0 to 4: keeps a member's session alive and notifies it of rebalances. It
// succeeds while the group is being loaded, so that members keep their partitions.

func (s *Server) handle12Heartbeat(r *request) {
	req := r.body.(*kmsg.HeartbeatRequest)
	if !r.may(acl.Read, acl.Group, req.Group) {
		resp := kmsg.NewPtrHeartbeatResponse()
		resp.ErrorCode = kerr.GroupAuthorizationFailed.Code
		r.respond(resp)
		return
	}
	q := &group.Heartbeat{Target: group.To(req.Group), Generation: req.Generation, MemberID: req.MemberID, InstanceID: req.InstanceID}
	s.deps.Groups.Submit(r.context(), q, func(a group.Response) {
		resp := kmsg.NewPtrHeartbeatResponse()
		resp.ErrorCode = groupCode(a.Failure())
		r.respondOwned(resp)
	})
}
