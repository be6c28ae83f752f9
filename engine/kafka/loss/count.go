package loss

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"cairn/engine/kafka/kafkaadmin"
	"cairn/engine/kafka/kafkaread"
	"cairn/engine/kafka/settings"
	"cairn/engine/kafka/wire"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// topicLog is the offsets of a topic. The zero value is that of a missing topic.
type topicLog struct {
	topic        string
	partitions   []int32
	starts, ends kafkaadmin.Offsets
	unknown      bool
}

func readLog(ctx context.Context, client kmsg.Requestor, topic string, only ...int32) topicLog {
	return readLogs(ctx, client, []string{topic}, only...)[0]
}

// readLogs returns the log of each topic, with the given partitions or else all.
func readLogs(ctx context.Context, client kmsg.Requestor, topics []string, only ...int32) []topicLog {
	logs, wanted := make([]topicLog, len(topics)), map[string][]int32{}
	described, err := kafkaadmin.DescribeTopics(ctx, client, topics)
	for i, topic := range topics {
		if t, found := described[topic]; err == nil && found {
			logs[i] = newTopicLog(topic, t, only)
		} else {
			logs[i].unknown = true
		}
		if !logs[i].unknown {
			wanted[topic] = logs[i].partitions
		}
	}
	starts, ends, _ := kafkaadmin.Bounds(ctx, client, wanted) // each partition has its own error
	for i := range logs {
		if log := &logs[i]; !log.unknown {
			log.starts, log.ends = starts.Within(log.topic, log.partitions), ends.Within(log.topic, log.partitions)
			log.unknown = log.starts.Err() != nil || log.ends.Err() != nil
		}
	}
	return logs
}

// newTopicLog returns a log without its offsets.
func newTopicLog(topic string, t kmsg.MetadataResponseTopic, only []int32) topicLog {
	if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
		return topicLog{unknown: !errors.Is(err, kerr.UnknownTopicOrPartition) && !errors.Is(err, kerr.InvalidTopicException)}
	}
	log := topicLog{topic: topic}
	for _, p := range t.Partitions {
		if len(only) == 0 || slices.Contains(only, p.Partition) {
			log.partitions, log.unknown = append(log.partitions, p.Partition), log.unknown || p.Leader < 0
		}
	}
	return log
}

// cut sets the loss to the records before an offset of each partition, and returns how many remain.
func (l *Loss) cut(log topicLog, before func(p kafkaadmin.TopicPartition, start, end int64) int64) (rest int64) {
	if log.unknown {
		l.Records = Unknown
		return 0
	}
	l.from, l.before = map[int32]int64{}, map[int32]int64{}
	for p := range log.ends {
		start, end := log.starts.Of(p), log.ends.Of(p)
		to := max(min(before(p, start, end), end), start)
		l.Records, rest = l.Records+to-start, rest+max(end-to, 0)
		l.from[p.Partition], l.before[p.Partition] = start, to
	}
	return rest
}

// OfDeletion returns the loss of deleting each topic.
func OfDeletion(ctx context.Context, client kmsg.Requestor, topics ...string) (all []Loss) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for some := range slices.Chunk(topics, kafkaadmin.TopicsPerQuery) {
		for i, log := range readLogs(ctx, client, some) {
			l := Loss{Kind: "topic", Name: some[i], Reasons: []string{"deletes all records"}, deletesTopic: true}
			l.cut(log, func(_ kafkaadmin.TopicPartition, _, end int64) int64 { return end })
			all = append(all, l)
		}
	}
	return all
}

// OfTrim returns the loss of deleting a partition's records before an offset, or all for -1. It also
// returns the offset that it has counted to, so that records that arrive later can stay.
func OfTrim(ctx context.Context, client kmsg.Requestor, p kafkaadmin.TopicPartition, before int64) (Loss, int64) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	l := Loss{Kind: "topic", Name: p.Topic, Reasons: []string{fmt.Sprint("deletes records of partition ", p.Partition)}}
	l.cut(readLog(ctx, client, p.Topic, p.Partition), func(_ kafkaadmin.TopicPartition, start, end int64) int64 {
		if before == -1 {
			before = end
		} else if before > end { // the broker refuses it
			return start
		}
		return before
	})
	return l, before
}

// OfCut returns the loss of deleting the records before an offset in some partitions of a topic.
func OfCut(ctx context.Context, client kmsg.Requestor, topic string, before map[int32]int64) Loss {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	l := Loss{Kind: "topic", Name: topic, Reasons: []string{"deletes the oldest records"}}
	log := readLog(ctx, client, topic, slices.Collect(maps.Keys(before))...)
	l.cut(log, func(p kafkaadmin.TopicPartition, _, _ int64) int64 { return before[p.Partition] })
	return l
}

// OfChange returns what a change of a topic's effective settings deletes.
func OfChange(ctx context.Context, client kmsg.Requestor, topic string, was, next *settings.Topic, now time.Time) Loss {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	l := Loss{Kind: "topic", Name: topic, Reasons: Deletions(was, next), Unnamed: Shortens(was, next)}
	if l.Reasons == nil {
		return l
	}
	log := readLog(ctx, client, topic)
	var starts map[int32]int64
	if next.Delete && !log.unknown {
		var err error
		starts, err = log.startsAfterRetention(ctx, client, next, now)
		log.unknown = err != nil
	}
	l.Later = l.cut(log, func(p kafkaadmin.TopicPartition, _, _ int64) int64 { return starts[p.Partition] })
	return l
}

// startsAfterRetention returns each partition's start offset after the next retention check. A
// leader computes it with the check's own rule (wire.RetentionTag). For a server that cannot, it is
// estimated from the timestamps, and from records of equal size.
func (t topicLog) startsAfterRetention(ctx context.Context, client kmsg.Requestor, next *settings.Topic, now time.Time) (map[int32]int64, error) {
	q, limits := kafkaread.Query{Timestamp: kafkaread.Earliest}, wire.RetentionQuery{Millis: -1, Bytes: next.RetentionBytes}
	if next.Retention >= 0 {
		limits.Millis = next.Retention.Milliseconds()
		q.Timestamp = max(now.UnixMilli()-limits.Millis, 0)
	}
	encoded, _ := json.Marshal(limits) // numbers always encode
	q.PartitionTags.Set(wire.RetentionTag, encoded)
	found, err := kafkaadmin.ListOffsets(ctx, client, map[string][]int32{t.topic: t.partitions}, q)
	if err = cmp.Or(err, found.Err()); err != nil {
		return nil, err
	}
	starts, sizes := map[int32]int64{}, sync.OnceValues(func() (map[int32]int64, error) { return t.sizes(ctx, client) })
	for p, o := range found {
		start, end := t.starts.Of(p), t.ends.Of(p)
		switch {
		case o.Offset < 0:
			o.Offset = end // every record has expired
		case o.Tags.Len() == 0 && limits.Bytes >= 0:
			all, err := sizes()
			if err != nil {
				return nil, err
			}
			if size := all[p.Partition]; size > limits.Bytes {
				o.Offset = max(o.Offset, end-int64(float64(end-start)*float64(limits.Bytes)/float64(size)))
			}
		}
		starts[p.Partition] = o.Offset
	}
	return starts, nil
}

// sizes returns the size of each partition's largest replica.
func (t topicLog) sizes(ctx context.Context, client kmsg.Requestor) (map[int32]int64, error) {
	req := kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{{Topic: t.topic, Partitions: t.partitions}}}
	resp, err := req.RequestWith(ctx, client)
	if resp == nil {
		return nil, err
	}
	sizes := map[int32]int64{}
	for _, dir := range resp.Dirs {
		for _, topic := range dir.Topics {
			for _, p := range topic.Partitions {
				sizes[p.Partition] = max(sizes[p.Partition], p.Size)
			}
		}
	}
	if len(sizes) < len(t.partitions) {
		return nil, errors.New("a partition has no reachable replica")
	}
	return sizes, nil
}
