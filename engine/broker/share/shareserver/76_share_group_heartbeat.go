package shareserver

import (
	"cairn/engine/auth/acl"
	"cairn/engine/broker/group"
	"cairn/engine/broker/kafkaserver"
	"cairn/engine/broker/share/sharegroup"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ShareGroupHeartbeat (76), version 1: joins or leaves a share group, or keeps a member alive. The
// response has the member's partitions whenever its epoch changes.

func (s *Server) handle76Heartbeat(c *kafkaserver.Call, req *kmsg.ShareGroupHeartbeatRequest) {
	if c.TooMany("topics", len(req.SubscribedTopicNames), itemsMax) {
		return
	}
	f := s.admitMember(c, &req.GroupID, &req.MemberID)
	for _, topic := range req.SubscribedTopicNames {
		if !f.failed() && !c.May(acl.Describe, acl.Topic, topic) {
			f = fail(kerr.TopicAuthorizationFailed, "")
		}
	}
	var brokers uint64
	for b := range s.deps.Catalog().Brokers() {
		brokers |= 1 << (uint32(b.ID) % 64)
	}
	a, f := s.submitChecked(c, f, &sharegroup.Heartbeat{Target: group.To(req.GroupID), Brokers: brokers, Member: sharegroup.Member{
		ID: req.MemberID, Epoch: req.MemberEpoch, Rack: req.RackID, ClientID: c.ClientID, ClientHost: c.ClientHost(), Topics: req.SubscribedTopicNames,
	}})
	resp := &kmsg.ShareGroupHeartbeatResponse{ErrorCode: f.code, ErrorMessage: f.message, MemberEpoch: a.Epoch, HeartbeatIntervalMillis: int32(a.Interval.Milliseconds())}
	if !f.failed() {
		resp.MemberID = &req.MemberID
	}
	for _, m := range a.Members {
		resp.Assignment = new(kmsg.ShareGroupHeartbeatResponseAssignment)
		for _, t := range m.Assignment {
			resp.Assignment.TopicPartitions = append(resp.Assignment.TopicPartitions,
				kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition{TopicID: t.ID, Partitions: t.Partitions})
		}
	}
	c.Respond(resp)
}
