//go:build share

package share

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/test/harness"
)

const unknownMember = "dW5rbm93bi1tZW1iZXItaQ"

// eachChange tries each change of a valid request. The member has a new queue with the batches 0-3 and
// 4-5, and holds the first.
func eachChange[R any](s *server, name string, changes map[string]func(R), try func(*member, func(R)) string) (lines []string) {
	for i, what := range slices.Sorted(maps.Keys(changes)) {
		q := s.newQueue(fmt.Sprint(name, i), 1)
		q.produce("a", "b", "c", "d")
		m := q.join("m")
		m.acquire(4)
		q.produce("e", "f")
		lines = append(lines, what+" -> "+try(m, changes[what]))
	}
	return lines
}

func unusualHeartbeats(s *server, name string) []string {
	type request = *kmsg.ShareGroupHeartbeatRequest
	return eachChange(s, name, map[string]func(request){
		"empty group":           func(r request) { r.GroupID = "" },
		"unknown group":         func(r request) { r.GroupID = "unknown" },
		"leave unknown group":   func(r request) { r.GroupID, r.MemberEpoch = "unknown", -1 },
		"empty member":          func(r request) { r.MemberID = "" },
		"unknown member":        func(r request) { r.MemberID = unknownMember },
		"unknown member leaves": func(r request) { r.MemberID, r.MemberEpoch = unknownMember, -1 },
		"future epoch":          func(r request) { r.MemberEpoch += 5 },
		"epoch -2":              func(r request) { r.MemberEpoch = -2 },
		"rejoin":                func(r request) { r.MemberEpoch = 0 },
		"join without topics":   func(r request) { r.MemberEpoch, r.SubscribedTopicNames = 0, nil },
		"same subscription":     func(request) {},
		"no subscription":       func(r request) { r.SubscribedTopicNames = nil },
		"unknown topic":         func(r request) { r.SubscribedTopicNames = []string{"unknown"} },
		"empty rack":            func(r request) { r.RackID = new("") },
	}, func(m *member, change func(request)) string {
		req := m.heartbeatRequest()
		change(req)
		resp := send[*kmsg.ShareGroupHeartbeatResponse](m, req)
		if resp.Assignment == nil {
			return codeName(resp.ErrorCode)
		}
		return fmt.Sprint(codeName(resp.ErrorCode), ", assigned topics: ", len(resp.Assignment.TopicPartitions))
	})
}

func unusualFetches(s *server, name string) []string {
	type request = *kmsg.ShareFetchRequest
	with := func(r request, kind int8) {
		p := &r.Topics[0].Partitions[0]
		p.AcknowledgementBatches = append(p.AcknowledgementBatches, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch(ackOf(0, 1, kind)))
	}
	return eachChange(s, name, map[string]func(request){
		"null group":             func(r request) { r.GroupID = nil },
		"unknown group":          func(r request) { r.GroupID = new("unknown") },
		"null member":            func(r request) { r.MemberID = nil },
		"empty member":           func(r request) { r.MemberID = new("") },
		"unknown member":         func(r request) { r.MemberID = new(unknownMember) },
		"unknown member opens":   func(r request) { r.MemberID, r.ShareSessionEpoch = new(unknownMember), 0 },
		"reopen":                 func(r request) { r.ShareSessionEpoch = 0 },
		"reopen and accept":      func(r request) { r.ShareSessionEpoch = 0; with(r, accept) },
		"close and accept":       func(r request) { r.ShareSessionEpoch = -1; with(r, accept) },
		"epoch -2":               func(r request) { r.ShareSessionEpoch = -2 },
		"no topics":              func(r request) { r.Topics = nil },
		"unknown topic":          func(r request) { r.ShareSessionEpoch, r.Topics[0].TopicID = 0, [16]byte{1} },
		"unknown partition":      func(r request) { r.ShareSessionEpoch, r.Topics[0].Partitions[0].Partition = 0, 7 },
		"one byte":               func(r request) { r.MaxBytes = 1 },
		"high minimum":           func(r request) { r.MinBytes = 1 << 19 },
		"no records":             func(r request) { r.MaxRecords = 0 },
		"unknown mode":           func(r request) { r.ShareAcquireMode = 2 },
		"unknown type":           func(r request) { with(r, 9) },
		"renew without the flag": func(r request) { with(r, renew) },
		"renew and fetch":        func(r request) { r.IsRenewAck = true; with(r, renew) },
		"renew": func(r request) {
			r.IsRenewAck, r.MaxWaitMillis, r.MinBytes, r.MaxBytes, r.MaxRecords = true, 0, 0, 0, 0
			with(r, renew)
		},
		"forget": func(r request) {
			r.Topics, r.ForgottenTopicsData = nil, []kmsg.ShareFetchRequestForgottenTopicsData{{TopicID: r.Topics[0].TopicID, Partitions: []int32{0}}}
		},
	}, func(m *member, change func(request)) string {
		req := m.fetchRequest(10)
		change(req)
		return m.fetch(req) + m.aftermath()
	})
}

func unusualAcknowledgements(s *server, name string) []string {
	type request = *kmsg.ShareAcknowledgeRequest
	with := func(acks ...ack) func(request) {
		return func(r request) { r.Topics[0].Partitions[0].AcknowledgementBatches = acks }
	}
	return eachChange(s, name, map[string]func(request){
		"null group":             func(r request) { r.GroupID = nil },
		"null member":            func(r request) { r.MemberID = nil },
		"unknown member":         func(r request) { r.MemberID = new(unknownMember) },
		"epoch 0":                func(r request) { r.ShareSessionEpoch = 0 },
		"future epoch":           func(r request) { r.ShareSessionEpoch++ },
		"close":                  func(r request) { r.ShareSessionEpoch = -1 },
		"unknown topic":          func(r request) { r.Topics[0].TopicID = [16]byte{1} },
		"unknown partition":      func(r request) { r.Topics[0].Partitions[0].Partition = 7 },
		"flag without a renewal": func(r request) { r.IsRenewAck = true },
		"renew without the flag": with(ackOf(0, 1, renew)),
		"no batches":             with(),
		"no types":               with(ackOf(0, 1)),
		"too few types":          with(ackOf(0, 2, release, release)),
		"negative type":          with(ackOf(0, 1, -1)),
		"negative offset":        with(ackOf(-1, 1, release)),
		"descending":             with(ackOf(2, 3, release), ackOf(0, 1, release)),
		"overlapping":            with(ackOf(0, 2, release), ackOf(1, 3, release)),
		"one offset twice":       with(ackOf(0, 1, release), ackOf(1, 3, release)),
		"partly acquired":        with(ackOf(2, 5, release)),
		"valid and not acquired": with(ackOf(0, 1, release), ackOf(4, 5, release)),
		"huge range":             with(ackOf(0, 1<<62, release)),
	}, func(m *member, change func(request)) string {
		req := m.ackRequest(ackOf(0, 1, release))
		change(req)
		return m.acknowledge(req) + m.aftermath()
	})
}

// aftermath shows what a request has done to the session and to the records.
func (m *member) aftermath() string {
	m.awaitState()
	return "; the next fetch: " + m.fetch(m.fetchRequest(10))
}

// administration tries the admin requests on a group with and without members, on a consumer group,
// and on a missing group.
func administration(s *server, name string) (lines []string) {
	q := s.newQueue(name, 1)
	q.produce("a", "b", "c", "d")
	var offsets kadm.Offsets
	offsets.AddOffset(name, 0, 1, -1)
	m := q.join("m")
	harness.Must(s.t, q.admin.CommitAllOffsets(s.t.Context(), "consumers", offsets))
	add := func(request, response string) { lines = append(lines, request+" -> "+response) }
	add("offsets before a fetch", m.describeOffsets(name))
	m.acquire(4)
	add("accept", m.acknowledge(m.ackRequest(ackOf(1, 2, accept))))
	add("offsets of an unknown topic", m.describeOffsets(name, kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: "unknown", Partitions: []int32{0}}))
	add("offsets of an unknown partition", m.describeOffsets(name, kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: name, Partitions: []int32{7}}))
	add("describe as a classic group", codeName(send[*kmsg.DescribeGroupsResponse](m, &kmsg.DescribeGroupsRequest{Groups: []string{name}}).Groups[0].ErrorCode))
	add("commit offsets", fmt.Sprint(q.admin.CommitAllOffsets(s.t.Context(), name, offsets)))
	join := m.heartbeatRequest()
	join.GroupID, join.MemberEpoch = "consumers", 0
	add("join a consumer group", codeName(send[*kmsg.ShareGroupHeartbeatResponse](m, join).ErrorCode))
	tryAll := func(state, group string) {
		g := send[*kmsg.ShareGroupDescribeResponse](m, &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{group}}).Groups[0]
		add(state+": describe", fmt.Sprintf("%s %q %q %d", codeName(g.ErrorCode), g.GroupState, g.Assignor, len(g.Members)))
		add(state+": offsets", m.describeOffsets(group))
		add(state+": delete the offsets of an unknown topic", m.deleteOffsets(group, "unknown"))
		add(state+": alter", m.alterOffset(group, name, 0))
		add(state+": offsets after alter", m.describeOffsets(group))
		add(state+": alter an unknown topic", m.alterOffset(group, "unknown", 0))
		add(state+": alter an unknown partition", m.alterOffset(group, name, 7))
		add(state+": delete offsets", m.deleteOffsets(group, name))
		add(state+": delete offsets again", m.deleteOffsets(group, name))
		add(state+": offsets after deletion", m.describeOffsets(group))
		add(state+": delete", codeName(send[*kmsg.DeleteGroupsResponse](m, &kmsg.DeleteGroupsRequest{Groups: []string{group}}).Groups[0].ErrorCode))
	}
	tryAll("active", name)
	add("leave", m.leave())
	tryAll("empty", name)
	tryAll("consumer group", "consumers")
	tryAll("missing", "missing")
	return lines
}

func (m *member) alterOffset(group, topic string, partition int32) string {
	resp := send[*kmsg.AlterShareGroupOffsetsResponse](m, &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: partition, StartOffset: 1}}},
	}})
	text := codeName(resp.ErrorCode)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			text += " partition:" + codeName(p.ErrorCode)
		}
	}
	return text
}

func (m *member) deleteOffsets(group, topic string) string {
	req := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: topic}}}
	resp := send[*kmsg.DeleteShareGroupOffsetsResponse](m, req)
	text := codeName(resp.ErrorCode)
	for _, t := range resp.Topics {
		text += " topic:" + codeName(t.ErrorCode)
	}
	return text
}
