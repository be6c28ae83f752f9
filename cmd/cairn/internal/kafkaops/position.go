package kafkaops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/internal/cli"
	"cairn/engine/api/kafkaadmin"
	"cairn/engine/api/kafkaread"
	"cairn/engine/api/quantity"
)

// PositionForms describes what ParsePosition accepts.
const PositionForms = "start, end, an offset, a time such as 2026-03-14T08:00:00Z or '2026-03-14 08:00' (local), or an age such as 2h or 7d"

type positionKind int

const (
	AtStart positionKind = iota
	AtEnd
	AtOffset
	atTime // the first record whose timestamp is not before the time
)

// Position is a place in a partition, as a flag gives it.
type Position struct {
	Kind   positionKind
	Offset int64
	millis int64 // since the epoch
}

// ParsePosition parses a flag's value in one of the PositionForms.
func ParsePosition(flag, text string) (Position, error) {
	return ParsePositionAt(flag, text, time.Now())
}

// ParsePositionAt is like ParsePosition. Ages count from now, and local times are in the zone of now.
func ParsePositionAt(flag, text string, now time.Time) (Position, error) {
	switch strings.ToLower(text) {
	case "start", "earliest", "beginning", "oldest":
		return Position{Kind: AtStart}, nil
	case "end", "latest", "newest":
		return Position{Kind: AtEnd}, nil
	}
	if offset, err := strconv.ParseUint(text, 10, 63); err == nil {
		if offset >= 1e12 && offset < 1e13 { // as an offset, it would silently stand for the end
			return Position{}, cli.Usage("--%s %s looks like a Unix time in milliseconds, not an offset; write a time as @%[2]s", flag, text)
		}
		return Position{Kind: AtOffset, Offset: int64(offset)}, nil
	}
	if t, err := quantity.Time(text, now); err == nil {
		return Position{Kind: atTime, millis: max(t.UnixMilli(), 0)}, nil // negative times have special meanings
	}
	return Position{}, cli.Usage("--%s %q, want %s", flag, text, PositionForms)
}

// Time returns the position in milliseconds since the epoch, if it is a time.
func (p Position) Time() (millis int64, ok bool) { return p.millis, p.Kind == atTime }

// ClientOffset returns the position in the Kafka client's terms.
func (p Position) ClientOffset() kgo.Offset {
	switch p.Kind {
	case AtStart:
		return kgo.NewOffset().AtStart()
	case AtOffset:
		return kgo.NewOffset().At(p.Offset)
	case atTime:
		return kgo.NewOffset().AfterMilli(p.millis)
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
func ListSpans(ctx context.Context, client *kgo.Client, topics []string, partitions []int32, from Position, committed bool) (spans []Span, _ error) {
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
	if from.Kind == atTime {
		first.Timestamp = from.millis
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
			if from.Kind == AtEnd || starts.Of(p) == kafkaadmin.Unknown {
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
