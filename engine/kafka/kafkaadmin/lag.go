package kafkaadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/kafkaread"
	"cairn/engine/kafka/retry"
)

// Unknown stands for an offset or a count that does not exist, or that no broker has reported.
const Unknown = -1

// TopicPartition identifies a partition.
type TopicPartition struct {
	Topic     string
	Partition int32
}

func (p TopicPartition) String() string { return fmt.Sprintf("%s-%d", p.Topic, p.Partition) }

// Position is how far a group has read a partition. Each number may be Unknown.
type Position struct {
	// Committed is the committed offset, or the start offset of a share group. Start is the log start
	// offset, and End the high watermark.
	Committed, Start, End int64
	// Share is true for a share group. Unfinished is then the lag that its coordinator reports.
	Share      bool
	Unfinished int64
	// Begun is true if a consumer group has committed in some partition of the topic.
	Begun bool
}

// Lag returns the end offset minus the committed offset, or minus the log start offset if nothing is
// committed. For a share group, it returns the unfinished offsets of the log (KIP-1226).
func (p Position) Lag() int64 {
	from := p.Committed
	if from < 0 {
		from = p.Start
	}
	switch {
	case p.End < 0 || from < 0 || (p.Share && p.Unfinished < 0):
		return Unknown
	case p.Share:
		return min(p.Unfinished, max(p.End-max(from, p.Start), 0)) // Apache Kafka may count deleted records
	}
	return max(p.End-from, 0)
}

// Unread returns the part of the lag that is still in the log.
func (p Position) Unread() int64 {
	lag := p.Lag()
	if lag < 0 || p.Start < 0 {
		return Unknown
	}
	return min(lag, max(p.End-p.Start, 0))
}

// DeletedUnread returns the number of offsets that were deleted before the group had passed them.
// A group that has begun a topic has passed none in the partitions without a commit.
func (p Position) DeletedUnread() int64 {
	switch {
	case p.Committed < 0 && !p.Begun:
		return 0
	case p.Start < 0:
		return Unknown
	}
	return max(p.Start-max(p.Committed, 0), 0)
}

// GroupPartition is a partition that a group reads.
type GroupPartition struct {
	TopicPartition
	Position
	// Members are assigned the partition. Only a share group has more than one.
	Members []*Member
}

// Total sums a figure, such as Position.Lag, over the partitions in which it is known.
func (g *Group) Total(figure func(Position) int64) (sum int64, complete bool) {
	complete = true
	for _, p := range g.Partitions {
		n := figure(p.Position)
		sum, complete = sum+max(n, 0), complete && n >= 0
	}
	return sum, complete
}

// MeasureLag sets each group's Partitions from its Topics, which the caller may have narrowed, and
// drops the topics without any. Offsets that no broker reports before ctx ends are Unknown.
func MeasureLag(ctx context.Context, client kmsg.Requestor, groups map[string]*Group) {
	var names []string
	for _, g := range groups {
		names = append(names, g.Topics...)
	}
	topics, _ := DescribeTopics(ctx, client, names) // a failure leaves the offsets unknown
	partitions := map[string][]int32{}
	for name, t := range topics {
		for _, p := range t.Partitions {
			partitions[name] = append(partitions[name], p.Partition)
		}
	}
	starts, ends, _ := Bounds(ctx, client, partitions)
	for _, g := range groups {
		members, begun := g.partitionsIn(topics), map[string]bool{}
		for key := range g.Committed {
			begun[key.Topic] = g.Type != ShareType
		}
		g.Partitions, g.Topics = nil, nil
		for _, key := range slices.SortedFunc(maps.Keys(members), comparePartitions) {
			at := Position{lookUp(g.Committed, key), starts.Of(key), ends.Of(key), g.Type == ShareType, lookUp(g.unfinished, key), begun[key.Topic]}
			g.Partitions, g.Topics = append(g.Partitions, GroupPartition{key, at, members[key]}), append(g.Topics, key.Topic)
		}
		g.Topics = slices.Compact(g.Topics)
	}
}

// partitionsIn returns the partitions that the group reads, with their members. A consumer group reads
// all partitions of its topics. Where a share group would begin is unknown, so only those count
// in which it has an offset or an assignment. Deleted partitions never count.
func (g *Group) partitionsIn(topics map[string]kmsg.MetadataResponseTopic) map[TopicPartition][]*Member {
	members := map[TopicPartition][]*Member{}
	for _, offsets := range []map[TopicPartition]int64{g.Committed, g.unfinished} {
		for key := range offsets {
			members[key] = nil
		}
	}
	for _, topic := range g.Topics {
		for _, p := range topics[topic].Partitions {
			if g.Type != ShareType {
				members[TopicPartition{topic, p.Partition}] = nil
			}
		}
	}
	for i, m := range g.Members {
		for topic, numbers := range m.Assignment {
			for _, p := range numbers {
				members[TopicPartition{topic, p}] = append(members[TopicPartition{topic, p}], &g.Members[i])
			}
		}
	}
	maps.DeleteFunc(members, func(key TopicPartition, _ []*Member) bool {
		_, wanted := slices.BinarySearch(g.Topics, key.Topic)
		t, described := topics[key.Topic]
		complete := described && (t.ErrorCode == 0 || t.ErrorCode == kerr.UnknownTopicOrPartition.Code)
		return !wanted || (complete && int(key.Partition) >= len(t.Partitions))
	})
	return members
}

func comparePartitions(a, b TopicPartition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

func lookUp(offsets map[TopicPartition]int64, key TopicPartition) int64 {
	if offset, ok := offsets[key]; ok {
		return offset
	}
	return Unknown
}

// DescribeTopics returns the metadata of the named topics, with their error codes. It creates none.
func DescribeTopics(ctx context.Context, client kmsg.Requestor, names []string) (map[string]kmsg.MetadataResponseTopic, error) {
	if len(names) == 0 {
		return nil, nil // an empty request would ask for all topics
	}
	req, topics := new(kmsg.MetadataRequest), map[string]kmsg.MetadataResponseTopic{}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp, err := req.RequestWith(ctx, client)
	for _, t := range valueOf(resp).Topics {
		topics[valueOf(t.Topic)] = t
	}
	return topics, err
}

// Offsets has each partition's result of ListOffsets.
type Offsets map[TopicPartition]kafkaread.Offset

// Of returns a partition's offset. It is Unknown if the partition has no reachable leader, or if
// the caller may not describe it.
func (o Offsets) Of(p TopicPartition) int64 {
	if found, ok := o[p]; ok && found.Err == nil {
		return found.Offset
	}
	return Unknown
}

// Within returns the results for some partitions of a topic.
func (o Offsets) Within(topic string, partitions []int32) Offsets {
	some := make(Offsets, len(partitions))
	for _, p := range partitions {
		if found, ok := o[TopicPartition{topic, p}]; ok {
			some[TopicPartition{topic, p}] = found
		}
	}
	return some
}

// Err returns the error of the first partition that has one, in the order of topic and partition
// number, or nil. A successful request can contain such errors.
func (o Offsets) Err() error {
	for _, p := range slices.SortedFunc(maps.Keys(o), comparePartitions) {
		if err := o[p].Err; err != nil {
			return fmt.Errorf("partition %s: %w", p, err)
		}
	}
	return nil
}

// Bounds returns the start and end offsets of partitions, like ListOffsets.
func Bounds(ctx context.Context, client kmsg.Requestor, partitions map[string][]int32) (starts, ends Offsets, _ error) {
	var startErr error
	var wg sync.WaitGroup // an offline partition can use up the caller's time in either request
	wg.Go(func() {
		starts, startErr = ListOffsets(ctx, client, partitions, kafkaread.Query{Timestamp: kafkaread.Earliest})
	})
	ends, endErr := ListOffsets(ctx, client, partitions, kafkaread.Query{Timestamp: kafkaread.Latest})
	wg.Wait()
	return starts, ends, cmp.Or(startErr, endErr)
}

// ListOffsets is kafkaread.ListOffsets for distinct partitions by topic, so it has results even
// with an error. It retries briefly while a new leader opens its log, or its high watermark has not
// caught up (KIP-207). franz-go retries the former for only one of several concurrent requests.
func ListOffsets(ctx context.Context, client kmsg.Requestor, partitions map[string][]int32, q kafkaread.Query) (found Offsets, err error) {
	var wanted []kafkaread.Partition
	for topic, numbers := range partitions {
		for _, p := range numbers {
			wanted = append(wanted, kafkaread.Partition{Topic: topic, Index: p, LeaderEpoch: -1})
		}
	}
	if len(wanted) == 0 {
		return nil, nil
	}
	found = Offsets{}
	retry.While(ctx, func() (behind bool) {
		var offsets []kafkaread.Offset
		offsets, err = kafkaread.ListOffsets(ctx, client, wanted, q)
		for i, o := range offsets {
			behind = behind || errors.Is(o.Err, kerr.OffsetNotAvailable) || errors.Is(o.Err, kerr.NotLeaderForPartition)
			if key := (TopicPartition{wanted[i].Topic, wanted[i].Index}); o.Err == nil || found.Of(key) == Unknown {
				found[key] = o
			}
		}
		return behind
	})
	return found, err
}
