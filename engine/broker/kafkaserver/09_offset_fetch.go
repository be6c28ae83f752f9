package kafkaserver

import (
	"slices"
	"sync"

	"cairn/engine/auth/acl"
	"cairn/engine/broker/group"
	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// OffsetFetch (9), versions 0 to 10: returns the committed offsets of one group or, from version 8
// on, of several.
//
//   - From version 2 on, a null topic list requests all offsets that the group has committed.
//   - An unknown group or a missing offset is not an error: the offset is -1.
//   - With requireStable (version 7, KIP-447), partitions that have offsets in an open transaction
//     get UNSTABLE_OFFSET_COMMIT.
//   - Version 10 identifies topics by id, and omits deleted topics when all offsets are requested.
//   - The member id and epoch (version 9) belong to KIP-848. As in Kafka, classic groups ignore
//     them.
//   - Version 1 has no top-level error field, so a group error is reported on each partition.
//   - Duplicate groups and partitions appear once in the response.
//   - Topics that the client may not describe get an error, or are omitted when all offsets are
//     requested.
//   - A node that cannot confirm that it is still the coordinator returns NOT_COORDINATOR: see
//     offsetReader.

func (s *Server) handle09OffsetFetch(r *request) {
	req := r.body.(*kmsg.OffsetFetchRequest)
	if r.version >= 8 {
		s.fetchOffsetsOfGroups(r, req)
		return
	}
	if r.tooMany("offsets", total(len(req.Topics), func(i int) int { return 1 + len(req.Topics[i].Partitions) }), offsetsPerRequestMax) {
		return
	}
	q := &group.FetchOffsets{Target: group.To(req.Group), All: req.Topics == nil && r.version >= 2, RequireStable: req.RequireStable}
	names := named[partitionKey]{}
	var denied []group.TopicPartitions
	for _, t := range req.Topics {
		if r.may(acl.Describe, acl.Topic, t.Topic) {
			q.Topics = appendNamed(q.Topics, names, t.Topic, t.Partitions)
		} else {
			denied = appendNamed(denied, names, t.Topic, t.Partitions)
		}
	}
	sees := r.permits(acl.Describe, acl.Topic)
	respond := func(response group.Response) {
		a := response.(*group.FetchResponse)
		resp := kmsg.NewPtrOffsetFetchResponse()
		resp.ErrorCode = groupCode(a.Err)
		switch {
		case a.Err == nil && q.All:
			a.Topics = slices.DeleteFunc(a.Topics, func(t group.FetchedTopic) bool { return !sees(t.Topic) })
		case a.Err == nil:
			a.Topics = append(a.Topics, failedTopics(denied, kerr.TopicAuthorizationFailed)...)
		case r.version < 2:
			a.Topics = failedTopics(append(q.Topics, denied...), a.Err)
		}
		for _, t := range a.Topics {
			out := kmsg.NewOffsetFetchResponseTopic()
			out.Topic = t.Topic
			for _, p := range t.Partitions {
				o := kmsg.NewOffsetFetchResponseTopicPartition()
				o.Partition, o.Offset, o.LeaderEpoch, o.Metadata, o.ErrorCode = p.Partition, p.Offset, p.LeaderEpoch, &p.Metadata, groupCode(p.Err)
				out.Partitions = append(out.Partitions, o)
			}
			resp.Topics = append(resp.Topics, out)
		}
		r.respondOwned(resp)
	}
	if !r.may(acl.Describe, acl.Group, req.Group) {
		respond(&group.FetchResponse{Outcome: group.Outcome{Err: kerr.GroupAuthorizationFailed}})
		return
	}
	(&offsetReader{s: s, r: r}).fetch(q, respond)
}

// failedTopics returns the given partitions, each with the error err.
func failedTopics(of []group.TopicPartitions, err *kerr.Error) []group.FetchedTopic {
	topics := make([]group.FetchedTopic, 0, len(of))
	for _, t := range of {
		f := group.FetchedTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			f.Partitions = append(f.Partitions, group.FetchedOffset{Partition: p, Offset: -1, LeaderEpoch: -1, Err: err})
		}
		topics = append(topics, f)
	}
	return topics
}

// fetchOffsetsOfGroups queries the coordinator for each group, and responds when all results are
// in.
func (s *Server) fetchOffsetsOfGroups(r *request, req *kmsg.OffsetFetchRequest) {
	offsets := total(len(req.Groups), func(i int) int {
		topics := req.Groups[i].Topics
		return total(len(topics), func(j int) int { return 1 + len(topics[j].Partitions) })
	})
	if r.tooMany("groups", len(req.Groups), groupsPerRequestMax) || r.tooMany("offsets", offsets, offsetsPerRequestMax) {
		return
	}
	names := named[string]{}
	req.Groups = slices.DeleteFunc(req.Groups, func(g kmsg.OffsetFetchRequestGroup) bool { return !names.first(g.Group) })
	resp := kmsg.NewPtrOffsetFetchResponse()
	resp.Groups = make([]kmsg.OffsetFetchResponseGroup, len(req.Groups))
	g := gather{left: len(req.Groups) + 1, done: func() { r.respondOwned(resp) }}
	snap, sees := s.deps.Catalog.Current(), r.permits(acl.Describe, acl.Topic)
	reader := offsetReader{s: s, r: r}
	for i := range req.Groups {
		in, out := &req.Groups[i], &resp.Groups[i]
		out.Group = in.Group
		if !r.may(acl.Describe, acl.Group, in.Group) {
			out.ErrorCode = kerr.GroupAuthorizationFailed.Code
			g.one()
			continue
		}
		q := &group.FetchOffsets{Target: group.To(in.Group), All: in.Topics == nil, RequireStable: req.RequireStable}
		if r.version >= 9 {
			q.MemberID, q.Epoch = in.MemberID, in.MemberEpoch
		}
		var missing []kmsg.OffsetFetchResponseGroupTopic
		q.Topics, missing = r.fetchedTopics(snap, in)
		byID := r.version >= 10
		reader.fetch(q, func(response group.Response) {
			a := response.(*group.FetchResponse)
			out.ErrorCode = groupCode(a.Err)
			if a.Err == nil {
				if q.All {
					a.Topics = slices.DeleteFunc(a.Topics, func(t group.FetchedTopic) bool { return !sees(t.Topic) })
				}
				out.Topics = append(offsetFetchTopics(snap, byID, q.All, a.Topics), missing...)
			}
			g.one()
		})
	}
	g.one()
}

// fetchedTopics splits the topics that an OffsetFetch request lists for one group. The result ask
// holds the topics whose offsets are to be looked up, by name. The result missing holds ready-made
// error responses for unknown topic ids and unauthorized topics.
func (r *request) fetchedTopics(snap *catalog.Snapshot, in *kmsg.OffsetFetchRequestGroup) (req []group.TopicPartitions, missing []kmsg.OffsetFetchResponseGroupTopic) {
	names := named[partitionKey]{}
	for _, t := range in.Topics {
		name, code := t.Topic, codeNone
		if r.version >= 10 {
			var topic *catalog.Topic
			if topic, code = r.findTopic(snap, "", t.TopicID, true, acl.Describe); topic != nil {
				name = topic.Name
			}
		} else if !r.may(acl.Describe, acl.Topic, name) {
			code = kerr.TopicAuthorizationFailed.Code
		}
		if code == codeNone {
			req = appendNamed(req, names, name, t.Partitions)
			continue
		}
		u := kmsg.NewOffsetFetchResponseGroupTopic()
		u.Topic, u.TopicID = t.Topic, t.TopicID
		for _, p := range t.Partitions {
			if !names.first(partitionKey{topic: t.Topic, id: t.TopicID, partition: p}) {
				continue
			}
			o := kmsg.NewOffsetFetchResponseGroupTopicPartition()
			o.Partition, o.Offset, o.LeaderEpoch, o.Metadata, o.ErrorCode = p, -1, -1, new(string), code
			u.Partitions = append(u.Partitions, o)
		}
		missing = append(missing, u)
	}
	return req, missing
}

// appendNamed appends a topic and its partitions to the list. It skips duplicate partitions, which
// it tracks in the names set.
func appendNamed(to []group.TopicPartitions, names named[partitionKey], topic string, partitions []int32) []group.TopicPartitions {
	t := group.TopicPartitions{Topic: topic}
	for _, p := range partitions {
		if names.first(partitionKey{topic: topic, partition: p}) {
			t.Partitions = append(t.Partitions, p)
		}
	}
	if len(t.Partitions) == 0 && len(partitions) > 0 {
		return to
	}
	return append(to, t)
}

func offsetFetchTopics(snap *catalog.Snapshot, byID, all bool, topics []group.FetchedTopic) []kmsg.OffsetFetchResponseGroupTopic {
	list := make([]kmsg.OffsetFetchResponseGroupTopic, 0, len(topics))
	for _, t := range topics {
		out := kmsg.NewOffsetFetchResponseGroupTopic()
		out.Topic = t.Topic
		if byID {
			topic := visible(snap.Topic(t.Topic))
			if topic == nil && all {
				continue
			}
			if topic != nil {
				out.TopicID = topic.ID
			}
		}
		for _, p := range t.Partitions {
			o := kmsg.NewOffsetFetchResponseGroupTopicPartition()
			o.Partition, o.Offset, o.LeaderEpoch, o.Metadata, o.ErrorCode = p.Partition, p.Offset, p.LeaderEpoch, &p.Metadata, groupCode(p.Err)
			out.Partitions = append(out.Partitions, o)
		}
		list = append(list, out)
	}
	return list
}

// gather counts outstanding results, which may arrive on any goroutine. It calls its done callback
// once, after the last result.
type gather struct {
	mu   sync.Mutex // protects left; nothing is called while it is held
	left int
	done func()
}

// more adds one to the number of outstanding results.
func (g *gather) more() {
	g.mu.Lock()
	g.left++
	g.mu.Unlock()
}

func (g *gather) one() {
	g.mu.Lock()
	g.left--
	last := g.left == 0
	g.mu.Unlock()
	if last {
		g.done()
	}
}
