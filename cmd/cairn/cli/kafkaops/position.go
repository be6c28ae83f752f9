package kafkaops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"cairn/cmd/cairn/cli"
	"cairn/engine/format/selection"
	"cairn/engine/kafka/kafkaadmin"
	"cairn/engine/kafka/kafkaread"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// CheckPosition refuses a number that resembles a time, unless one of the topics has such an offset.
// It would silently stand for the end.
func CheckPosition(ctx context.Context, client *kgo.Client, topics []string, flag string, p selection.Position) error {
	spelling := p.AsTime(time.Now())
	if spelling == "" {
		return nil
	}
	spans, err := ListSpans(ctx, client, topics, nil, p, false)
	if err != nil || slices.ContainsFunc(spans, func(s Span) bool { return s.To >= p.Offset }) {
		return err
	}
	return cli.AmbiguousPosition(flag, p, spelling)
}

// ClientOffset returns a position in the Kafka client's terms.
func ClientOffset(p selection.Position) kgo.Offset {
	switch p.Kind {
	case selection.AtStart:
		return kgo.NewOffset().AtStart()
	case selection.AtOffset:
		return kgo.NewOffset().At(p.Offset)
	case selection.AtTime:
		return kgo.NewOffset().AfterMilli(p.Millis)
	}
	return kgo.NewOffset().AtEnd()
}

// TopicPartition identifies a partition.
type TopicPartition = kafkaadmin.TopicPartition

// Span is the offsets of a partition from one offset up to, but not including, another.
type Span struct {
	TopicPartition
	TopicID  [16]byte
	From, To int64
}

// ListSpans returns the span from a position to the current end, for the given partitions (nil for
// all) of each topic. An offset that is out of range stands for the start or the end. With
// committed, the end is the last stable offset instead of the high watermark.
func ListSpans(ctx context.Context, client *kgo.Client, topics []string, partitions []int32, from selection.Position, committed bool) (spans []Span, _ error) {
	details, err := kadm.NewClient(client).ListTopicsWithInternal(ctx, topics...)
	if err != nil {
		return nil, fmt.Errorf("read the offsets of %s: %w", strings.Join(topics, ", "), err)
	}
	selected, first := map[string][]int32{}, kafkaread.Query{Timestamp: kafkaread.Earliest}
	for _, topic := range topics {
		if selected[topic], err = SelectPartitions(details[topic], partitions); err != nil {
			return nil, fmt.Errorf("read the offsets of %s: %w", topic, err)
		}
	}
	if from.Kind == selection.AtTime {
		first.Timestamp = from.Millis
	}
	// The ends come first, so that a time without a record yet cannot skip one that arrives now.
	ends, _ := kafkaadmin.ListOffsets(ctx, client, selected, kafkaread.Query{Timestamp: kafkaread.Latest, Committed: committed})
	starts, _ := kafkaadmin.ListOffsets(ctx, client, selected, first) // the results have the errors
	for _, topic := range topics {
		for _, number := range selected[topic] {
			p := TopicPartition{Topic: topic, Partition: number}
			if err := cmp.Or(starts[p].Err, ends[p].Err); err != nil {
				return nil, fmt.Errorf("read the offsets of %s: %w", p, err)
			}
			s := Span{p, details[topic].ID, min(max(starts.Of(p), from.Offset), ends.Of(p)), ends.Of(p)}
			if from.Kind == selection.AtEnd || starts.Of(p) == kafkaadmin.Unknown {
				s.From = s.To
			}
			spans = append(spans, s)
		}
	}
	return spans, nil
}

// ErrNoTopic is not retriable, unlike the protocol error that it replaces.
var ErrNoTopic = errors.New("the topic does not exist (UNKNOWN_TOPIC_OR_PARTITION); `cairn topic list` shows the existing topics")

// SelectPartitions returns the wanted partitions of a topic in order, or all if wanted is empty.
func SelectPartitions(t kadm.TopicDetail, wanted []int32) ([]int32, error) {
	switch {
	case errors.Is(t.Err, kerr.UnknownTopicOrPartition):
		return nil, ErrNoTopic
	case t.Err != nil:
		return nil, t.Err
	case len(wanted) == 0:
		return slices.Sorted(maps.Keys(t.Partitions)), nil
	}
	for _, number := range wanted {
		if _, ok := t.Partitions[number]; !ok {
			return nil, fmt.Errorf("partition %d does not exist: the topic has %s, numbered from 0", number, cli.Count(len(t.Partitions), "partition"))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(wanted))), nil
}
