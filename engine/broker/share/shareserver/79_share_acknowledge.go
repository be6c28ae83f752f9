package shareserver

import (
	"context"
	"slices"

	"cairn/engine/broker/group"
	"cairn/engine/broker/kafkaserver"
	"cairn/engine/broker/share"
	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ShareAcknowledge (79), versions 1 and 2: accepts, releases, rejects or (version 2) renews
// acquired records. The acknowledgements of a partition apply together or not at all, and are
// confirmed once they are durable. The session epoch -1 then closes the session, which releases the
// member's other records. With kafkaserver.ShareStateTag, a release undoes the delivery count.

// target is a partition that a request concerns, with its results.
type target struct {
	group.Partition
	acks       []share.Acknowledgement
	ackFailure failure

	// The other fields are for ShareFetch.
	entry   *entry     // nil unless the request fetches from the partition
	joined  *partition // whose waiters include the request
	failure failure
	acquired
}

// merge sorts targets, and combines those that a request names twice.
func merge(all []*target) (out []*target) {
	slices.SortStableFunc(all, func(x, y *target) int { return x.Compare(y.Partition) })
	for _, t := range all {
		if n := len(out); n > 0 && out[n-1].Partition == t.Partition {
			out[n-1].acks, out[n-1].entry = append(out[n-1].acks, t.acks...), t.entry
		} else {
			out = append(out, t)
		}
	}
	return out
}

func (s *Server) handle79Acknowledge(c *kafkaserver.Call, req *kmsg.ShareAcknowledgeRequest) {
	if c.TooMany("partitions", count(req.Topics, func(t *kmsg.ShareAcknowledgeRequestTopic) int { return len(t.Partitions) }), itemsMax) {
		return
	}
	var n *session
	f := s.admitMember(c, req.GroupID, req.MemberID)
	if !f.failed() {
		n, f = s.sessions.resume(*req.GroupID, *req.MemberID, req.ShareSessionEpoch)
	}
	if f.failed() {
		c.Respond(&kmsg.ShareAcknowledgeResponse{ErrorCode: f.code, ErrorMessage: f.message})
		return
	}
	var targets []*target
	for _, topic := range req.Topics {
		for _, p := range topic.Partitions {
			t := &target{Partition: group.Partition{Topic: topic.TopicID, Number: p.Partition}}
			for _, a := range p.AcknowledgementBatches {
				t.acks = append(t.acks, share.Acknowledgement{First: a.FirstOffset, Last: a.LastOffset, Types: a.AcknowledgeTypes})
			}
			targets = append(targets, t)
		}
	}
	targets = merge(targets)
	_, unattempted := kafkaserver.ShareState(&req.UnknownTags)
	s.acknowledge(c, n, targets, req.IsRenewAck, unattempted)
	if req.ShareSessionEpoch == finalEpoch {
		s.sessions.close(n)
	}
	if !slices.ContainsFunc(targets, func(t *target) bool { return len(t.acks) > 0 || t.ackFailure.failed() }) {
		targets = nil // as in Kafka
	}
	r := redirects{call: c, snap: s.deps.Catalog()}
	resp := &kmsg.ShareAcknowledgeResponse{AcquisitionLockTimeoutMillis: int32(n.queue.settings(r.snap).Lock.Milliseconds())}
	for some := range group.ByTopic(targets) {
		topic := kmsg.ShareAcknowledgeResponseTopic{TopicID: some[0].Topic}
		for _, t := range some {
			p := kmsg.ShareAcknowledgeResponseTopicPartition{Partition: t.Number, ErrorCode: t.ackFailure.code, ErrorMessage: t.ackFailure.message}
			p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = r.leader(t.Partition, p.ErrorCode)
			topic.Partitions = append(topic.Partitions, p)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	for _, node := range r.nodes {
		resp.NodeEndpoints = append(resp.NodeEndpoints, kmsg.ShareAcknowledgeResponseNodeEndpoint(node))
	}
	c.Respond(resp)
}

// acknowledge applies the targets' acknowledgements, and waits for their outcomes.
func (s *Server) acknowledge(c *kafkaserver.Call, n *session, targets []*target, renews, unattempted bool) {
	snap, outcomes := s.deps.Catalog(), make([]<-chan failure, len(targets))
	for i, t := range targets {
		r, code := c.Leader(snap, t.Topic, t.Number)
		switch {
		case code != kerr.UnknownTopicID.Code && !share.WellFormed(t.acks, renews):
			t.ackFailure = fail(kerr.InvalidRequest, "The acknowledgements are out of order, or have invalid types.")
		case code != 0:
			t.ackFailure = failCode(code)
		case len(t.acks) > 0:
			if unattempted {
				share.MarkUnattempted(t.acks)
			}
			if p := s.sessions.partition(n.queue.id, t.Partition, r); p != nil {
				outcomes[i] = p.acknowledge(n.member, t.acks)
			} else {
				t.ackFailure = fail(kerr.InvalidRecordState, "")
			}
		}
	}
	ctx, cancel := context.WithTimeout(c.Context, storeTimeout)
	defer cancel()
	for i, outcome := range outcomes {
		if outcome == nil {
			continue
		}
		var ok bool
		if targets[i].ackFailure, ok = await(ctx, c, outcome); !ok {
			targets[i].ackFailure = errNotStored()
		}
	}
}

// redirects collects the leaders that a response names (KIP-951).
type redirects struct {
	call  *kafkaserver.Call
	snap  *catalog.Snapshot
	nodes []kmsg.ShareFetchResponseNodeEndpoint
}

func (r *redirects) leader(p group.Partition, code int16) (id, epoch int32) {
	node, epoch, ok := r.call.Redirect(r.snap, p.Topic, p.Number, code)
	if !ok || r.call.Withdrawn() { // stale metadata would send the client back to this node
		return -1, -1
	}
	if !slices.ContainsFunc(r.nodes, func(n kmsg.ShareFetchResponseNodeEndpoint) bool { return n.NodeID == node.NodeID }) {
		r.nodes = append(r.nodes, node)
	}
	return node.NodeID, epoch
}
