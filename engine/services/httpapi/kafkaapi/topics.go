package kafkaapi

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"sync"

	"cairn/engine/kafka/kafkaadmin"
	"cairn/engine/kafka/loss"
	"cairn/engine/servicekit/route"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TopicPath is the topic in a route's path.
type TopicPath struct {
	Topic string `path:"topic" maxLength:"249" doc:"The topic's name."`
}

// Topic summarizes a topic.
type Topic struct {
	Name              string       `json:"name"`
	ID                string       `json:"id"`
	Internal          bool         `json:"internal"`
	PartitionCount    int32        `json:"partition_count"`
	ReplicationFactor int32        `json:"replication_factor" doc:"The lowest number of replicas of any partition."`
	UnderReplicated   int32        `json:"under_replicated_partitions" doc:"The number of partitions with a replica that is not in sync."`
	Offline           int32        `json:"offline_partitions" doc:"The number of partitions without a leader."`
	Records           *route.Int64 `json:"records,omitempty" doc:"End offsets minus start offsets. Compaction and transactions make the true number lower. Absent if a leader is unreachable."`
	SizeBytes         *route.Int64 `json:"size_bytes,omitempty" doc:"The size of one copy of the topic. Absent if the caller may not describe the cluster, or a partition has no reachable replica."`
	Retention         string       `json:"retention,omitempty" doc:"How long the topic keeps records, in words. Absent if the caller may not read its settings."`
}

// TopicDetail is a topic with its partitions.
type TopicDetail struct {
	Topic
	Partitions []TopicPartition `json:"partitions"`
}

// TopicPartition describes a partition.
type TopicPartition struct {
	Partition   int32          `json:"partition"`
	Leader      *int32         `json:"leader,omitempty" doc:"The leader's node ID. Absent if the partition is offline."`
	LeaderEpoch int32          `json:"leader_epoch"`
	StartOffset *route.Int64   `json:"start_offset,omitempty"`
	EndOffset   *route.Int64   `json:"end_offset,omitempty" doc:"The high watermark."`
	SizeBytes   *route.Int64   `json:"size_bytes,omitempty" doc:"The size of the largest replica."`
	Replicas    []TopicReplica `json:"replicas"`
}

// TopicReplica describes a replica of a partition.
type TopicReplica struct {
	Node      int32        `json:"node"`
	InSync    bool         `json:"in_sync"`
	Offline   bool         `json:"offline"`
	Move      string       `json:"move,omitempty" enum:"adding,removing" doc:"Set while a reassignment adds or removes the replica."`
	SizeBytes *route.Int64 `json:"size_bytes,omitempty"`
}

type listTopicsInput struct {
	route.PageRequest
	Filter   string `query:"filter" doc:"Only topics whose names contain this text, in any case."`
	Internal bool   `query:"internal" doc:"Include internal topics."`
}

func listTopics(ctx context.Context, client *kgo.Client, in *listTopicsInput) (route.Page[Topic], error) {
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client)
	if err != nil {
		return route.Page[Topic]{}, fmt.Errorf("list topics: %w", err)
	}
	all := slices.DeleteFunc(slices.Clone(resp.Topics), func(t kmsg.MetadataResponseTopic) bool {
		return t.Topic == nil || t.IsInternal && !in.Internal || !containsFold(*t.Topic, in.Filter)
	})
	page, err := route.Paginate(in.PageRequest, all, func(t kmsg.MetadataResponseTopic) string { return *t.Topic })
	if err != nil {
		return route.Page[Topic]{}, err
	}
	out := route.Page[Topic]{Items: []Topic{}, Next: page.Next, Total: page.Total}
	figures := measure(ctx, client, page.Items)
	for i := range page.Items {
		out.Items = append(out.Items, figures.describe(&page.Items[i]).Topic)
	}
	return out, nil
}

func describeTopic(ctx context.Context, client *kgo.Client, in *TopicPath) (TopicDetail, error) {
	topic, err := lookUpTopic(ctx, client, in.Topic)
	if err != nil {
		return TopicDetail{}, err
	}
	detail := measure(ctx, client, []kmsg.MetadataResponseTopic{*topic}).describe(topic)
	ctx, cancel := context.WithTimeout(ctx, optionalTime)
	defer cancel()
	moves, _ := reassignments(ctx, client, topic) // the caller may not be allowed to see them
	for _, p := range detail.Partitions {
		for i := range p.Replicas {
			if r := &p.Replicas[i]; slices.Contains(moves[p.Partition].RemovingReplicas, r.Node) {
				r.Move = "removing"
			} else if slices.Contains(moves[p.Partition].AddingReplicas, r.Node) {
				r.Move = "adding"
			}
		}
	}
	return detail, nil
}

// lookUpTopic returns a topic's metadata, with its partitions in order.
func lookUpTopic(ctx context.Context, client *kgo.Client, name string) (*kmsg.MetadataResponseTopic, error) {
	topic, err := kafkaadmin.DescribeTopic(ctx, client, name, false)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return nil, kafkaadmin.Errorf(err, "topic %s does not exist", name)
	} else if err != nil {
		return nil, fmt.Errorf("topic %s: %w", name, err)
	}
	topic.Partitions = slices.SortedFunc(slices.Values(topic.Partitions), func(a, b kmsg.MetadataResponseTopicPartition) int {
		return cmp.Compare(a.Partition, b.Partition)
	})
	return topic, nil
}

// replicaKey identifies a replica.
type replicaKey struct {
	kafkaadmin.TopicPartition
	node int32
}

// figures are the offsets and sizes that the brokers have reported.
type figures struct {
	starts, ends kafkaadmin.Offsets
	sizes        map[replicaKey]int64
	retention    map[string]string
}

// measure asks for the offsets, the sizes and the retention of the topics.
func measure(ctx context.Context, client *kgo.Client, topics []kmsg.MetadataResponseTopic) (f figures) {
	ctx, cancel := context.WithTimeout(ctx, optionalTime)
	defer cancel()
	led := map[string][]int32{}
	onNode := map[int32]*kmsg.DescribeLogDirsRequest{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			if p.Leader >= 0 {
				led[*t.Topic] = append(led[*t.Topic], p.Partition)
			}
			for _, node := range p.Replicas {
				if slices.Contains(p.OfflineReplicas, node) {
					continue
				}
				req := cmp.Or(onNode[node], kmsg.NewPtrDescribeLogDirsRequest())
				if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != *t.Topic {
					req.Topics = append(req.Topics, kmsg.DescribeLogDirsRequestTopic{Topic: *t.Topic})
				}
				last := &req.Topics[len(req.Topics)-1]
				last.Partitions, onNode[node] = append(last.Partitions, p.Partition), req
			}
		}
	}
	var wg sync.WaitGroup
	var mu sync.Mutex // protects f.sizes
	f.sizes = map[replicaKey]int64{}
	wg.Go(func() { f.starts, f.ends, _ = kafkaadmin.Bounds(ctx, client, led) })
	names := route.Convert(topics, func(t kmsg.MetadataResponseTopic) string { return *t.Topic })
	wg.Go(func() { f.retention = loss.RetentionOf(ctx, client, names...) })
	for node, req := range onNode {
		wg.Go(func() {
			if resp, err := req.RequestWith(ctx, client.Broker(int(node))); err == nil {
				mu.Lock()
				defer mu.Unlock()
				f.addSizes(node, resp)
			}
		})
	}
	wg.Wait()
	return f
}

func (f *figures) addSizes(node int32, resp *kmsg.DescribeLogDirsResponse) {
	for _, dir := range resp.Dirs {
		for _, t := range dir.Topics {
			for _, p := range t.Partitions {
				if !p.IsFuture {
					f.sizes[replicaKey{kafkaadmin.TopicPartition{Topic: t.Topic, Partition: p.Partition}, node}] = p.Size
				}
			}
		}
	}
}

// describe combines a topic's metadata with the figures.
func (f figures) describe(t *kmsg.MetadataResponseTopic) TopicDetail {
	out := TopicDetail{Partitions: []TopicPartition{}, Topic: Topic{
		Name: *t.Topic, ID: topicID(t.TopicID), Internal: t.IsInternal, PartitionCount: int32(len(t.Partitions)),
		Records: new(route.Int64(0)), SizeBytes: new(route.Int64(0)), Retention: f.retention[*t.Topic],
	}}
	for i := range t.Partitions {
		p := f.describePartition(*t.Topic, &t.Partitions[i])
		if n := int32(len(p.Replicas)); i == 0 || n < out.ReplicationFactor {
			out.ReplicationFactor = n
		}
		if p.Leader == nil {
			out.Offline++
		}
		if slices.ContainsFunc(p.Replicas, func(r TopicReplica) bool { return !r.InSync }) {
			out.UnderReplicated++
		}
		if p.StartOffset == nil || p.EndOffset == nil {
			out.Records = nil
		} else if out.Records != nil {
			*out.Records += max(*p.EndOffset-*p.StartOffset, 0)
		}
		if p.SizeBytes == nil {
			out.SizeBytes = nil
		} else if out.SizeBytes != nil {
			*out.SizeBytes += *p.SizeBytes
		}
		out.Partitions = append(out.Partitions, p)
	}
	return out
}

func (f figures) describePartition(topic string, p *kmsg.MetadataResponseTopicPartition) TopicPartition {
	key := kafkaadmin.TopicPartition{Topic: topic, Partition: p.Partition}
	out := TopicPartition{
		Partition: p.Partition, LeaderEpoch: p.LeaderEpoch, StartOffset: known(f.starts.Of(key)), EndOffset: known(f.ends.Of(key)), Replicas: []TopicReplica{},
	}
	if p.Leader >= 0 {
		out.Leader = &p.Leader
	}
	for _, node := range p.Replicas {
		size := optional(f.sizes, replicaKey{key, node})
		if size != nil && *size >= valueOf(out.SizeBytes) {
			out.SizeBytes = size
		}
		out.Replicas = append(out.Replicas, TopicReplica{
			Node: node, InSync: slices.Contains(p.ISR, node), Offline: slices.Contains(p.OfflineReplicas, node), SizeBytes: size,
		})
	}
	return out
}

// topicID formats a topic ID as Kafka's tools do.
func topicID(id [16]byte) string { return base64.RawURLEncoding.EncodeToString(id[:]) }
