package kafkaserver

import (
	"fmt"
	"slices"

	"cairn/engine/auth/acl"
	"cairn/engine/broker/group"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ConsumerGroupDescribe (69), versions 0 and 1: returns the state, members and assignments of
// consumer-protocol groups (KIP-848). Any other group gets GROUP_ID_NOT_FOUND, and tools then fall
// back to DescribeGroups. The members are withheld from a client that may not describe all of the
// group's topics.

func handle69ConsumerGroupDescribe(s *Server, r *request) {
	req := r.body.(*kmsg.ConsumerGroupDescribeRequest)
	if r.tooMany("groups", len(req.Groups), groupsPerRequestMax) {
		return
	}
	req.Groups = once(req.Groups)
	resp := kmsg.NewPtrConsumerGroupDescribeResponse()
	resp.Groups = make([]kmsg.ConsumerGroupDescribeResponseGroup, len(req.Groups))
	g := gather{left: len(req.Groups) + 1, done: func() { r.respondOwned(resp) }}
	sees, requested := r.permits(acl.Describe, acl.Topic), req.IncludeAuthorizedOperations
	for i, id := range req.Groups {
		out := &resp.Groups[i]
		*out = kmsg.NewConsumerGroupDescribeResponseGroup()
		if out.Group, out.AuthorizedOperations = id, notRequested; !r.may(acl.Describe, acl.Group, id) {
			out.ErrorCode = kerr.GroupAuthorizationFailed.Code
			g.one()
			continue
		}
		authorized := r.operations(requested, groupOperations, acl.Group, id)
		s.deps.Groups.Submit(r.context(), &group.DescribeServed{Target: group.To(id)}, func(response group.Response) {
			if a := response.(*group.ServedResponse); a.Err != nil {
				text := fmt.Sprintf("Group %s not found.", id)
				if a.Classic {
					text = fmt.Sprintf("Group %s is not a consumer group.", id)
				}
				out.ErrorCode, out.ErrorMessage = a.Err.Code, &text
			} else {
				out.AuthorizedOperations = authorized
				describeServed(out, a, sees)
			}
			g.one()
		})
	}
	g.one()
}

func describeServed(out *kmsg.ConsumerGroupDescribeResponseGroup, a *group.ServedResponse, sees func(topic string) bool) {
	out.State, out.Epoch, out.AssignmentEpoch, out.AssignorName = a.State, a.Epoch, a.AssignedEpoch, a.Assignor
	for _, m := range a.Members {
		if slices.ContainsFunc(slices.Concat(m.Has, m.Target), func(p group.NamedPartition) bool { return !sees(p.Name) }) {
			text := "The group has described topic(s) that the client is not authorized to describe."
			out.Members, out.ErrorCode, out.ErrorMessage = nil, kerr.TopicAuthorizationFailed.Code, &text
			return
		}
		d := kmsg.NewConsumerGroupDescribeResponseGroupMember()
		d.MemberID, d.InstanceID, d.RackID, d.MemberEpoch = m.ID, m.InstanceID, m.RackID, m.Epoch
		d.ClientID, d.ClientHost, d.SubscribedTopics = m.ClientID, m.ClientHost, m.Topics
		if m.Pattern != "" {
			d.SubscribedTopicRegex = &m.Pattern
		}
		d.Assignment, d.TargetAssignment = describedAssignment(m.Has), describedAssignment(m.Target)
		if d.MemberType = 1; m.Classic {
			d.MemberType = 0
		}
		out.Members = append(out.Members, d)
	}
}

func describedAssignment(all []group.NamedPartition) (out kmsg.Assignment) {
	for parts := range group.ByTopic(all) {
		topic := kmsg.AssignmentTopicPartition{TopicID: parts[0].Topic, Topic: parts[0].Name}
		for _, p := range parts {
			topic.Partitions = append(topic.Partitions, p.Number)
		}
		out.TopicPartitions = append(out.TopicPartitions, topic)
	}
	return out
}
