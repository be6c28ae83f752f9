package sim

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	markClassicAssignment  = newMark("assignments by the classic protocol")
	markConsumerAssignment = newMark("assignments by the consumer protocol")
)

// classicProtocol is JoinGroup, SyncGroup and Heartbeat, with eager rebalances.
type classicProtocol struct {
	stable   bool
	leads    bool
	assigned []partitionName // by the topics' names
	// divided are the partitions that the member knew when it last assigned them as the leader.
	divided []partitionName
}

func (c *classicProtocol) heartbeat(m *member) {
	known := m.partitionsOf(subscription...)
	if !c.stable || m.epoch == 0 || (c.leads && !slices.Equal(known, c.divided)) {
		c.join(m)
		return
	}
	mine := slices.DeleteFunc(known, func(p partitionName) bool {
		return !slices.Contains(c.assigned, partitionName{p.kafkaTopic(), p.partition})
	})
	m.refreshUnless(len(mine) == len(c.assigned))
	m.assign(mine)
	m.send(m.coordinator, &kmsg.HeartbeatRequest{Group: m.group.name, MemberID: m.id, Generation: m.epoch}, 4, func(resp kmsg.Response) {
		code := resp.(*kmsg.HeartbeatResponse).ErrorCode
		m.stillMember("Heartbeat", code)
		c.stable = code != kerr.RebalanceInProgress.Code
	})
}

func (c *classicProtocol) join(m *member) {
	c.stable, m.claims = false, nil
	timeout := int32(memberSession.Milliseconds())
	metadata := kmsg.ConsumerMemberMetadata{Version: 2, Topics: subscription, Generation: m.epoch}
	req := &kmsg.JoinGroupRequest{
		Group: m.group.name, MemberID: m.id, SessionTimeoutMillis: timeout, RebalanceTimeoutMillis: timeout,
		ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "roundrobin", Metadata: metadata.AppendTo(nil)}},
	}
	m.send(m.coordinator, req, 9, func(resp kmsg.Response) {
		switch r := resp.(*kmsg.JoinGroupResponse); {
		case r.ErrorCode == kerr.MemberIDRequired.Code:
			m.id = r.MemberID
			c.join(m)
		case r.ErrorCode == kerr.UnknownMemberID.Code:
			m.id = ""
		case m.stillMember("JoinGroup", r.ErrorCode):
			m.id, m.epoch, c.leads = r.MemberID, r.Generation, r.LeaderID == r.MemberID
			c.sync(m, r)
		}
	})
}

func (c *classicProtocol) sync(m *member, joined *kmsg.JoinGroupResponse) {
	req := &kmsg.SyncGroupRequest{Group: m.group.name, MemberID: m.id, Generation: m.epoch, ProtocolType: joined.ProtocolType, Protocol: joined.Protocol}
	c.divided = m.partitionsOf(subscription...)
	for i, other := range joined.Members {
		var share kmsg.ConsumerMemberAssignment
		for n, p := range c.divided {
			if (n+int(m.epoch))%len(joined.Members) != i {
				continue
			}
			if len(share.Topics) == 0 || share.Topics[len(share.Topics)-1].Topic != p.kafkaTopic() {
				share.Topics = append(share.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: p.kafkaTopic()})
			}
			last := &share.Topics[len(share.Topics)-1]
			last.Partitions = append(last.Partitions, p.partition)
		}
		req.GroupAssignment = append(req.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{MemberID: other.MemberID, MemberAssignment: share.AppendTo(nil)})
	}
	m.send(m.coordinator, req, 5, func(resp kmsg.Response) {
		r := resp.(*kmsg.SyncGroupResponse)
		if !m.stillMember("SyncGroup", r.ErrorCode) {
			return
		}
		var share kmsg.ConsumerMemberAssignment
		if err := share.ReadFrom(r.MemberAssignment); err != nil {
			m.w.failf("%s cannot read its assignment %x: %v", m.name, r.MemberAssignment, err)
		}
		c.stable, c.assigned, m.nextHeartbeat = true, nil, 0
		for _, t := range share.Topics {
			for _, n := range t.Partitions {
				c.assigned = append(c.assigned, partitionName{t.Topic, n})
			}
		}
		m.w.reach(markClassicAssignment)
	})
}

func (*classicProtocol) leave(m *member) {
	m.send(m.coordinator, &kmsg.LeaveGroupRequest{Group: m.group.name, Members: []kmsg.LeaveGroupRequestMember{{MemberID: m.id}}}, 5, func(kmsg.Response) {})
}

// consumerProtocol is ConsumerGroupHeartbeat (KIP-848).
type consumerProtocol struct {
	target []kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic
	// confirmed: the last heartbeat succeeded, so the next one may omit what has not changed.
	confirmed bool
	reported  []*claim
}

func (c *consumerProtocol) heartbeat(m *member) {
	m.id = fmt.Sprint(m.name, ".", m.life)
	if m.epoch == 0 {
		c.target = nil
	}
	c.reconcile(m)
	req := &kmsg.ConsumerGroupHeartbeatRequest{Group: m.group.name, MemberID: m.id, MemberEpoch: m.epoch, RebalanceTimeoutMillis: -1}
	if !c.confirmed {
		req.RebalanceTimeoutMillis, req.SubscribedTopicNames = int32(memberSession.Milliseconds()), subscription
	}
	if !c.confirmed || !slices.Equal(c.reported, m.claims) {
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		for _, t := range c.target {
			if m.topicNames[t.TopicID] != "" {
				req.Topics = append(req.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.TopicID, Partitions: t.Partitions})
			}
		}
	}
	c.confirmed, c.reported = false, m.claims
	m.send(m.coordinator, req, 1, func(resp kmsg.Response) {
		r := resp.(*kmsg.ConsumerGroupHeartbeatResponse)
		if !m.stillMember("ConsumerGroupHeartbeat", r.ErrorCode) {
			return
		}
		m.epoch, c.confirmed = r.MemberEpoch, true
		if r.Assignment != nil {
			c.target = r.Assignment.Topics
			c.reconcile(m)
			m.w.reach(markConsumerAssignment)
		}
	})
}

// reconcile takes the part of the target whose topic IDs the member can resolve.
func (c *consumerProtocol) reconcile(m *member) {
	var partitions []partitionName
	for _, t := range c.target {
		name, known := m.topicNames[t.TopicID]
		m.refreshUnless(known)
		for _, n := range t.Partitions {
			if known {
				partitions = append(partitions, partitionName{name, n})
			}
		}
	}
	m.assign(partitions)
}

func (*consumerProtocol) leave(m *member) {
	req := &kmsg.ConsumerGroupHeartbeatRequest{Group: m.group.name, MemberID: m.id, MemberEpoch: -1, RebalanceTimeoutMillis: -1}
	m.send(m.coordinator, req, 1, func(kmsg.Response) {})
}
