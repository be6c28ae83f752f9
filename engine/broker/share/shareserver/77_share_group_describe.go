package shareserver

import (
	"cairn/engine/auth/acl"
	"cairn/engine/broker/group"
	"cairn/engine/broker/kafkaserver"
	"cairn/engine/broker/share/sharegroup"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ShareGroupDescribe (77), version 1: returns the state, members and assignments of share groups.
// The members are withheld from a client that may not describe all of their topics.

func (s *Server) handle77Describe(c *kafkaserver.Call, req *kmsg.ShareGroupDescribeRequest) {
	if c.TooMany("groups", len(req.GroupIDs), itemsMax) {
		return
	}
	resp, seen := new(kmsg.ShareGroupDescribeResponse), map[string]bool{}
	for _, id := range req.GroupIDs {
		if seen[id] {
			continue
		}
		seen[id] = true
		out := kmsg.ShareGroupDescribeResponseGroup{GroupID: id}
		a, f := s.submitChecked(c, s.admit(c, acl.Describe, id), &sharegroup.Describe{Target: group.To(id)})
		if !f.failed() {
			out.GroupState, out.GroupEpoch, out.AssignmentEpoch, out.Assignor = a.State, a.Epoch, a.Epoch, "simple"
			out.Members, f = describeMembers(c, a.Members)
		}
		out.ErrorCode, out.ErrorMessage = f.code, f.message
		out.AuthorizedOperations = c.GroupOperations(req.IncludeAuthorizedOperations && !f.failed(), id)
		resp.Groups = append(resp.Groups, out)
	}
	c.Respond(resp)
}

func describeMembers(c *kafkaserver.Call, members []sharegroup.Assigned) (all []kmsg.ShareGroupDescribeResponseGroupMember, f failure) {
	for _, m := range members {
		out := kmsg.ShareGroupDescribeResponseGroupMember{
			MemberID: m.ID, RackID: m.Rack, MemberEpoch: m.Epoch, ClientID: m.ClientID, ClientHost: m.ClientHost, SubscribedTopicNames: m.Topics,
		}
		for _, t := range m.Assignment {
			if !c.Sees(t.Name) {
				return nil, fail(kerr.TopicAuthorizationFailed, "The group has topics that the client is not authorized to describe.")
			}
			out.Assignment.TopicPartitions = append(out.Assignment.TopicPartitions,
				kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition{TopicID: t.ID, Topic: t.Name, Partitions: t.Partitions})
		}
		all = append(all, out)
	}
	return all, f
}
