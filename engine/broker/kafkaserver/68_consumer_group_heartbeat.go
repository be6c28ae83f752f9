package kafkaserver

import (
	"slices"
	"strings"
	"time"

	"cairn/engine/auth/acl"
	"cairn/engine/broker/group"
	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ConsumerGroupHeartbeat (68), versions 0 and 1: keeps a member of a consumer-protocol group alive,
// and returns the assignment that the coordinator computed for it (KIP-848). In version 1, the
// member generates its own id and may subscribe by regular expression, which matches only topics
// that it may describe.
//
// The response is UNSUPPORTED_VERSION if group.coordinator.rebalance.protocols disables them.

func handle68ConsumerGroupHeartbeat(s *Server, r *request) {
	req := r.body.(*kmsg.ConsumerGroupHeartbeatRequest)
	if r.tooMany("topics", len(req.SubscribedTopicNames)+total(len(req.Topics), func(i int) int { return 1 + len(req.Topics[i].Partitions) }), offsetsPerRequestMax) {
		return
	}
	refuse := func(err *kerr.Error) {
		resp := kmsg.NewPtrConsumerGroupHeartbeatResponse()
		resp.ErrorCode, resp.ErrorMessage = err.Code, &err.Description
		r.respond(resp)
	}
	switch {
	case !servesGroups(s.deps.Catalog.Current()):
		refuse(kerr.UnsupportedVersion)
		return
	case !r.may(acl.Read, acl.Group, req.Group):
		refuse(kerr.GroupAuthorizationFailed)
		return
	case r.version >= 1 && req.MemberID == "":
		refuse(kerr.InvalidRequest)
		return
	}
	for _, topic := range req.SubscribedTopicNames {
		if !r.may(acl.Describe, acl.Topic, topic) {
			refuse(kerr.TopicAuthorizationFailed)
			return
		}
	}
	q := &group.Beat{
		Target: group.To(req.Group), MemberID: req.MemberID, Epoch: req.MemberEpoch, InstanceID: req.InstanceID, RackID: req.RackID,
		Rebalance: time.Duration(req.RebalanceTimeoutMillis) * time.Millisecond, Topics: req.SubscribedTopicNames, Pattern: req.SubscribedTopicRegex,
		Assignor: req.ServerAssignor, OwnedKnown: req.Topics != nil, ClientID: r.clientID, ClientHost: r.clientHost(),
	}
	for _, t := range req.Topics {
		for _, n := range t.Partitions {
			q.Owned = append(q.Owned, group.Partition{Topic: t.TopicID, Number: n})
		}
	}
	if r.activeAuthorizer() != nil {
		q.Sees = r.permits(acl.Describe, acl.Topic)
	}
	s.deps.Groups.Submit(r.context(), q, func(response group.Response) {
		a := response.(*group.BeatResponse)
		resp := kmsg.NewPtrConsumerGroupHeartbeatResponse()
		resp.MemberEpoch, resp.HeartbeatIntervalMillis = a.Epoch, int32(a.Interval.Milliseconds())
		if a.MemberID != "" {
			resp.MemberID = &a.MemberID
		}
		if a.Err != nil {
			resp.ErrorCode, resp.ErrorMessage = a.Err.Code, &a.Err.Description
		}
		if a.Message != "" {
			resp.ErrorMessage = &a.Message
		}
		if a.Assigned {
			resp.Assignment = heartbeatAssignment(a.Partitions)
		}
		r.respondOwned(resp)
	})
}

func servesGroups(now *catalog.Snapshot) bool {
	wanted := strings.Split(now.Settings.Text("group.coordinator.rebalance.protocols"), ",")
	return slices.ContainsFunc(wanted, func(p string) bool { return strings.TrimSpace(p) == "consumer" })
}

// heartbeatAssignment groups a sorted list of partitions by topic.
func heartbeatAssignment(all []group.Partition) *kmsg.ConsumerGroupHeartbeatResponseAssignment {
	out := &kmsg.ConsumerGroupHeartbeatResponseAssignment{Topics: []kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{}}
	for parts := range group.ByTopic(all) {
		topic := kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: parts[0].Topic}
		for _, p := range parts {
			topic.Partitions = append(topic.Partitions, p.Number)
		}
		out.Topics = append(out.Topics, topic)
	}
	return out
}
