package shareserver

import (
	"bytes"

	"cairn/engine/auth/acl"
	"cairn/engine/broker/group"
	"cairn/engine/broker/kafkaserver"
	"cairn/engine/broker/share"
	"cairn/engine/broker/share/sharegroup"
	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// AlterShareGroupOffsets (91), version 0: sets the start offsets of a group without members, and
// forgets the delivery counts. It creates a missing group. Other nodes use the API for relay.go.

func (s *Server) handle91AlterOffsets(c *kafkaserver.Call, req *kmsg.AlterShareGroupOffsetsRequest) {
	if body, ok := kafkaserver.ShareState(&req.UnknownTags); ok && c.FromPeer {
		s.relay.serve(c, body)
		return
	}
	if c.TooMany("partitions", count(req.Topics, func(t *kmsg.AlterShareGroupOffsetsRequestTopic) int { return len(t.Partitions) }), itemsMax) {
		return
	}
	admitted := s.admit(c, acl.Read, req.GroupID)
	q, resp := &sharegroup.AlterOffsets{Target: group.To(req.GroupID)}, new(kmsg.AlterShareGroupOffsetsResponse)
	for _, requested := range req.Topics {
		out := kmsg.AlterShareGroupOffsetsResponseTopic{Topic: requested.Topic}
		t, f := s.readableTopic(c, requested.Topic)
		for _, p := range requested.Partitions {
			if t != nil {
				o := sharegroup.Offset{Partition: group.Partition{Topic: t.ID, Number: p.Partition}}
				if o.State, f = alteredState(t, &p); !f.failed() {
					o.LeaderEpoch = t.Partition(p.Partition).LeaderEpoch
					q.Offsets = append(q.Offsets, o)
				}
				out.TopicID = t.ID
			}
			out.Partitions = append(out.Partitions, kmsg.AlterShareGroupOffsetsResponseTopicPartition{Partition: p.Partition, ErrorCode: f.code, ErrorMessage: f.message})
		}
		resp.Topics = append(resp.Topics, out)
	}
	if _, f := s.submitChecked(c, admitted, q); f.failed() {
		resp.ErrorCode, resp.ErrorMessage, resp.Topics = f.code, f.message, nil
	}
	c.Respond(resp)
}

func (s *Server) readableTopic(c *kafkaserver.Call, name string) (*catalog.Topic, failure) {
	if !c.May(acl.Read, acl.Topic, name) {
		return nil, fail(kerr.TopicAuthorizationFailed, "")
	}
	if t := live(s.deps.Catalog().Topic(name)); t != nil {
		return t, failure{}
	}
	return nil, fail(kerr.UnknownTopicOrPartition, "")
}

// alteredState returns a partition's new state, which is nil for the start offset -1.
func alteredState(t *catalog.Topic, p *kmsg.AlterShareGroupOffsetsRequestTopicPartition) (share.State, failure) {
	switch {
	case t.Partition(p.Partition) == nil:
		return nil, fail(kerr.UnknownTopicOrPartition, "")
	case p.StartOffset == -1:
		return nil, failure{}
	}
	state := share.StartAt(p.StartOffset)
	if saved, ok := kafkaserver.ShareState(&p.UnknownTags); ok {
		state = bytes.Clone(saved)
	}
	if start, err := state.Start(); err != nil || start != p.StartOffset {
		return nil, fail(kerr.InvalidRequest, "The start offset or the delivery state is invalid.")
	}
	return state, failure{}
}
