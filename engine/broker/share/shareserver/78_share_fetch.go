package shareserver

import (
	"cmp"
	"slices"
	"time"

	"cairn/engine/broker/group"
	"cairn/engine/broker/kafkaserver"
	"cairn/engine/broker/share"
	"cairn/platform/sockio"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ShareFetch (78), versions 1 and 2: applies acknowledgements as ShareAcknowledge does, and then
// acquires records from the partitions of the share session (fetch.go). Version 2 adds an exact
// limit on records (KIP-1206), and requests that only renew locks (KIP-1222). As in Kafka, the
// leader does not check that the member is in the group.

const (
	recordLimitMode = 1 // of ShareAcquireMode
	waitMax         = 10 * time.Minute
)

func (s *Server) handle78Fetch(c *kafkaserver.Call, req *kmsg.ShareFetchRequest) {
	named := count(req.Topics, func(t *kmsg.ShareFetchRequestTopic) int { return len(t.Partitions) }) +
		count(req.ForgottenTopicsData, func(t *kmsg.ShareFetchRequestForgottenTopicsData) int { return len(t.Partitions) })
	if c.TooMany("partitions", named, itemsMax) {
		return
	}
	deadline := time.Now().Add(min(time.Duration(req.MaxWaitMillis)*time.Millisecond, waitMax))
	targets := fetchTargets(req)
	acknowledges := slices.ContainsFunc(targets, func(t *target) bool { return len(t.acks) > 0 })
	var entries []*entry
	n, f := s.fetchSession(c, req, acknowledges)
	if !f.failed() && req.ShareSessionEpoch != finalEpoch {
		entries, f = s.sessions.update(n, targets, forgotten(req))
	}
	if f.failed() {
		if f.code == kerr.ShareSessionLimitReached.Code { // clients retry at once
			await(c.Context, c, time.After(time.Until(deadline)))
		}
		c.Respond(&kmsg.ShareFetchResponse{ErrorCode: f.code, ErrorMessage: f.message})
		return
	}
	if req.IsRenewAck {
		entries = nil
	}
	current := s.checkMetadata(entries)
	if acknowledges {
		s.acknowledge(c, n, targets, req.IsRenewAck, false)
	}
	if req.ShareSessionEpoch == finalEpoch {
		s.sessions.close(n)
	}
	for _, e := range entries {
		targets = append(targets, &target{Partition: e.Partition, entry: e})
	}
	if targets = merge(targets); len(entries) > 0 {
		newFetch(s, c, n, req, targets).run(current, deadline)
	}
	s.respondFetch(c, n, targets)
}

func fetchTargets(req *kmsg.ShareFetchRequest) (all []*target) {
	for _, topic := range req.Topics {
		for _, p := range topic.Partitions {
			t := &target{Partition: group.Partition{Topic: topic.TopicID, Number: p.Partition}}
			for _, a := range p.AcknowledgementBatches {
				t.acks = append(t.acks, share.Acknowledgement{First: a.FirstOffset, Last: a.LastOffset, Types: a.AcknowledgeTypes})
			}
			all = append(all, t)
		}
	}
	return merge(all)
}

func forgotten(req *kmsg.ShareFetchRequest) map[group.Partition]bool {
	if req.ShareSessionEpoch == initialEpoch || len(req.ForgottenTopicsData) == 0 {
		return nil
	}
	all := map[group.Partition]bool{}
	for _, t := range req.ForgottenTopicsData {
		for _, p := range t.Partitions {
			all[group.Partition{Topic: t.TopicID, Number: p}] = true
		}
	}
	return all
}

// fetchSession validates a request, and opens or resumes its session.
func (s *Server) fetchSession(c *kafkaserver.Call, req *kmsg.ShareFetchRequest, acknowledges bool) (*session, failure) {
	switch f := s.admitMember(c, req.GroupID, req.MemberID); {
	case f.failed():
		return nil, f
	case req.IsRenewAck && req.MaxBytes|req.MinBytes|req.MaxRecords|req.MaxWaitMillis != 0:
		return nil, fail(kerr.InvalidRequest, "A request that renews locks must have MaxBytes, MinBytes, MaxRecords and MaxWaitMs of 0.")
	case req.ShareAcquireMode < 0 || req.ShareAcquireMode > recordLimitMode:
		return nil, fail(kerr.InvalidRequest, "The acquire mode must be 0 or 1.")
	case req.ShareSessionEpoch != initialEpoch:
		return s.sessions.resume(*req.GroupID, *req.MemberID, req.ShareSessionEpoch)
	case acknowledges:
		return nil, fail(kerr.InvalidRequest, "A request that opens a share session cannot acknowledge records.")
	}
	return s.sessions.open(c.Context, *req.GroupID, *req.MemberID)
}

func (s *Server) respondFetch(c *kafkaserver.Call, n *session, targets []*target) {
	targets = slices.DeleteFunc(targets, func(t *target) bool {
		known := t.entry == nil || t.entry.reported.Swap(!t.failure.failed())
		return known && len(t.acks)+len(t.ranges) == 0 && !t.failure.failed() && !t.ackFailure.failed()
	})
	r := redirects{call: c, snap: s.deps.Catalog()}
	resp := &kmsg.ShareFetchResponse{AcquisitionLockTimeoutMillis: int32(n.queue.settings(r.snap).Lock.Milliseconds())}
	var records []sockio.Part
	for some := range group.ByTopic(targets) {
		topic := kmsg.ShareFetchResponseTopic{TopicID: some[0].Topic}
		for _, t := range some {
			p := kmsg.ShareFetchResponseTopicPartition{
				Partition: t.Number, ErrorCode: t.failure.code, ErrorMessage: t.failure.message,
				AcknowledgeErrorCode: t.ackFailure.code, AcknowledgeErrorMessage: t.ackFailure.message,
			}
			p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = r.leader(t.Partition, cmp.Or(p.ErrorCode, p.AcknowledgeErrorCode))
			for _, a := range t.ranges {
				p.AcquiredRecords = append(p.AcquiredRecords, kmsg.ShareFetchResponseTopicPartitionAcquiredRecord{FirstOffset: a.First, LastOffset: a.Last, DeliveryCount: a.Count})
			}
			topic.Partitions = append(topic.Partitions, p)
			records = append(records, t.records())
		}
		resp.Topics = append(resp.Topics, topic)
	}
	resp.NodeEndpoints = r.nodes
	c.RespondShareFetch(resp, records, func() {
		for _, t := range targets {
			t.span.Release()
			s.excerpts.sent(t.excerpt)
		}
	})
}
