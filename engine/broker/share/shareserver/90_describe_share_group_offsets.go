package shareserver

import (
	"maps"
	"slices"

	"cairn/engine/auth/acl"
	"cairn/engine/broker/group"
	"cairn/engine/broker/kafkaserver"
	"cairn/engine/broker/share"
	"cairn/engine/broker/share/sharegroup"
	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DescribeShareGroupOffsets (90), versions 0 and 1: returns the start offsets of share groups, and
// in version 1 their lag (KIP-1226). Both are -1 where a group has not started. The lag is also -1
// while a partition's leader is unavailable.

type (
	describedTopic     = kmsg.DescribeShareGroupOffsetsResponseGroupTopic
	describedPartition = kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition
	requestedTopic     = kmsg.DescribeShareGroupOffsetsRequestGroupTopic
)

// offsetsQuery is the state of a DescribeShareGroupOffsets request.
type offsetsQuery struct {
	call        *kafkaserver.Call
	snap        *catalog.Snapshot
	withStates  bool
	unreachable map[int32]bool
	lagging     map[group.Partition][]lagging
}

// lagging is a part of the response that needs the bounds of its log.
type lagging struct {
	out   *describedPartition
	state share.State
}

func (s *Server) handle90DescribeOffsets(c *kafkaserver.Call, req *kmsg.DescribeShareGroupOffsetsRequest) {
	if c.TooMany("partitions", count(req.Groups, func(g *kmsg.DescribeShareGroupOffsetsRequestGroup) int {
		return count(g.Topics, func(t *requestedTopic) int { return len(t.Partitions) })
	}), itemsMax) {
		return
	}
	q := offsetsQuery{call: c, snap: s.deps.Catalog(), lagging: map[group.Partition][]lagging{}, unreachable: map[int32]bool{}}
	_, tagged := kafkaserver.ShareState(&req.UnknownTags)
	resp, seen := new(kmsg.DescribeShareGroupOffsetsResponse), map[string]bool{}
	for _, g := range req.Groups {
		if seen[g.GroupID] {
			continue
		}
		// A list of topics could repeat a partition with a large state.
		seen[g.GroupID], q.withStates = true, tagged && g.Topics == nil
		a, f := s.submitChecked(c, s.admit(c, acl.Describe, g.GroupID), &sharegroup.ReadOffsets{Target: group.To(g.GroupID)})
		// A backup must not have a state that could skip records.
		if !q.truncateLost(&s.brokers, a.Offsets) && q.withStates {
			a.Offsets, f = nil, fail(kerr.LeaderNotAvailable, "")
		}
		out := kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: g.GroupID, ErrorCode: f.code, ErrorMessage: f.message}
		if g.Topics == nil || f.failed() {
			g.Topics = q.visibleTopics(a.Offsets)
		}
		for _, t := range g.Topics {
			out.Topics = append(out.Topics, q.describe(t, a.Offsets))
		}
		resp.Groups = append(resp.Groups, out)
	}
	if req.Version >= 1 {
		q.addLag(&s.brokers)
	}
	c.Respond(resp)
}

func (q *offsetsQuery) visibleTopics(offsets []sharegroup.Offset) (all []requestedTopic) {
	for some := range group.ByTopic(offsets) {
		if t := live(q.snap.TopicByID(some[0].Topic)); t != nil && q.call.Sees(t.Name) {
			requested := requestedTopic{Topic: t.Name}
			for _, o := range some {
				requested.Partitions = append(requested.Partitions, o.Number)
			}
			all = append(all, requested)
		}
	}
	return all
}

func (q *offsetsQuery) describe(requested requestedTopic, offsets []sharegroup.Offset) describedTopic {
	out := describedTopic{Topic: requested.Topic, Partitions: make([]describedPartition, len(requested.Partitions))}
	var f failure
	if !q.call.May(acl.Describe, acl.Topic, requested.Topic) {
		f = fail(kerr.TopicAuthorizationFailed, "")
	} else if t := live(q.snap.Topic(requested.Topic)); t != nil {
		out.TopicID = t.ID
	}
	for i, number := range requested.Partitions {
		p, id := &out.Partitions[i], group.Partition{Topic: out.TopicID, Number: number}
		*p = describedPartition{Partition: number, StartOffset: -1, Lag: -1, ErrorCode: f.code, ErrorMessage: f.message}
		at, ok := slices.BinarySearchFunc(offsets, id, sharegroup.Offset.Compare)
		if !ok || offsets[at].State == nil {
			continue
		}
		o := offsets[at]
		p.StartOffset, _ = o.State.Start() // stored states have been validated
		p.LeaderEpoch = max(o.LeaderEpoch, 0)
		if q.withStates {
			p.UnknownTags.Set(kafkaserver.ShareStateTag, o.State)
		}
		q.lagging[id] = append(q.lagging[id], lagging{p, o.State})
	}
	return out
}

// addLag asks the partitions' leaders for the bounds of their logs.
func (q *offsetsQuery) addLag(b *brokers) {
	led := byLeader(q.snap, slices.SortedFunc(maps.Keys(q.lagging), group.Partition.Compare))
	for _, leader := range slices.Sorted(maps.Keys(led)) {
		call := func(req kmsg.Request, resp kmsg.Response) bool { return q.queryLeader(b, leader, req, resp) }
		for p, r := range logRanges(q.call.Context, q.snap, led[leader], call) {
			for _, l := range q.lagging[p] {
				l.out.Lag = l.state.Lag(r.Start, r.End)
			}
		}
	}
}

// truncateLost removes from states of earlier leader epochs the offsets that their logs have lost
// since, as the next load will. It returns false if a leader has not answered.
func (q *offsetsQuery) truncateLost(b *brokers, offsets []sharegroup.Offset) (complete bool) {
	led := map[int32][]*sharegroup.Offset{}
	for i, o := range offsets {
		if t := live(q.snap.TopicByID(o.Topic)); t != nil && o.State != nil {
			if at := t.Partition(o.Number); at != nil && o.LeaderEpoch < at.LeaderEpoch {
				led[q.snap.LeaderOf(at)] = append(led[q.snap.LeaderOf(at)], &offsets[i])
			}
		}
	}
	delete(led, catalog.NoLeader)
	complete = true
	for _, leader := range slices.Sorted(maps.Keys(led)) {
		for some := range slices.Chunk(led[leader], partitionsPerRequest) {
			complete = q.truncateAt(b, leader, some) && complete
		}
	}
	return complete
}

func (q *offsetsQuery) truncateAt(b *brokers, leader int32, some []*sharegroup.Offset) bool {
	req, resp := &kmsg.OffsetForLeaderEpochRequest{Version: 4, ReplicaID: -1}, new(kmsg.OffsetForLeaderEpochResponse)
	for _, o := range some {
		req.Topics = append(req.Topics, kmsg.OffsetForLeaderEpochRequestTopic{Topic: q.snap.TopicByID(o.Topic).Name, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{
			{Partition: o.Number, CurrentLeaderEpoch: -1, LeaderEpoch: o.LeaderEpoch},
		}})
	}
	if !q.queryLeader(b, leader, req, resp) || len(resp.Topics) != len(some) {
		return false
	}
	complete := true
	for i, t := range resp.Topics {
		if len(t.Partitions) == 1 && t.Partitions[0].ErrorCode == 0 {
			some[i].State = some[i].State.Truncated(t.Partitions[0].EndOffset)
		} else {
			complete = false
		}
	}
	return complete
}

// queryLeader reports whether the leader has responded. It waits only once for an unreachable node.
func (q *offsetsQuery) queryLeader(b *brokers, leader int32, req kmsg.Request, resp kmsg.Response) bool {
	q.call.StopWork()
	defer q.call.StartWork()
	q.unreachable[leader] = q.unreachable[leader] || b.call(q.call.Context, leader, req, resp) != nil
	return !q.unreachable[leader]
}
