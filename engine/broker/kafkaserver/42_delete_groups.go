package kafkaserver

import (
	"cairn/engine/auth/acl"
	"cairn/engine/broker/group"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DeleteGroups (42), versions 0 to 3: deletes empty groups and their offsets. Other groups get
// NON_EMPTY_GROUP or GROUP_ID_NOT_FOUND. The response is sent once the high watermark has passed
// the tombstones. Duplicate groups are deleted once.

func (s *Server) handle42DeleteGroups(r *request) {
	req := r.body.(*kmsg.DeleteGroupsRequest)
	if r.tooMany("groups", len(req.Groups), groupsPerRequestMax) {
		return
	}
	resp := kmsg.NewPtrDeleteGroupsResponse()
	names := named[string]{}
	for _, id := range req.Groups {
		if !names.first(id) {
			continue
		}
		g := kmsg.NewDeleteGroupsResponseGroup()
		g.Group = id
		resp.Groups = append(resp.Groups, g)
	}
	g := gather{left: len(resp.Groups) + 1, done: func() { r.respondOwned(resp) }}
	for i := range resp.Groups {
		out := &resp.Groups[i]
		if !r.may(acl.Delete, acl.Group, out.Group) {
			out.ErrorCode = kerr.GroupAuthorizationFailed.Code
			g.one()
			continue
		}
		s.deps.Groups.Submit(r.context(), &group.Delete{Target: group.To(out.Group)}, func(a group.Response) {
			out.ErrorCode = groupCode(a.Failure())
			g.one()
		})
	}
	g.one()
}
