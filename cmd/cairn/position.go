package main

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
	"cairn/cmd/cairn/internal/quantity"
)

// positionForms describes what parsePosition accepts.
const positionForms = "start, end, an offset, a time such as 2026-03-14T08:00:00Z or '2026-03-14 08:00' (local), or an age such as 2h or 7d"

type positionKind int

const (
	atStart positionKind = iota
	atEnd
	atOffset
	atTime // the first record whose timestamp is not before the time
)

// position is a place in a partition, as a flag gives it.
type position struct {
	kind   positionKind
	offset int64
	millis int64 // since the epoch
}

func parsePosition(flag, text string) (position, error) {
	switch strings.ToLower(text) {
	case "start", "earliest", "beginning", "oldest":
		return position{kind: atStart}, nil
	case "end", "latest", "newest":
		return position{kind: atEnd}, nil
	}
	if offset, err := strconv.ParseUint(text, 10, 63); err == nil {
		if offset >= 1e12 && offset < 1e13 { // as an offset, it would silently stand for the end
			return position{}, cli.Usage("--%s %s looks like a Unix time in milliseconds, not an offset; write a time as @%[2]s", flag, text)
		}
		return position{kind: atOffset, offset: int64(offset)}, nil
	}
	if t, err := quantity.Time(text, time.Now()); err == nil {
		return position{kind: atTime, millis: max(t.UnixMilli(), 0)}, nil // negative times have special meanings
	}
	return position{}, cli.Usage("--%s %q, want %s", flag, text, positionForms)
}

func (p position) clientOffset() kgo.Offset {
	switch p.kind {
	case atStart:
		return kgo.NewOffset().AtStart()
	case atOffset:
		return kgo.NewOffset().At(p.offset)
	case atTime:
		return kgo.NewOffset().AfterMilli(p.millis)
	}
	return kgo.NewOffset().AtEnd()
}

type topicPartition struct {
	topic     string
	partition int32
}

func (p topicPartition) String() string { return fmt.Sprintf("%s-%d", p.topic, p.partition) }

// span is the offsets of a partition from one offset up to, but not including, another.
type span struct {
	topicPartition
	from, to int64
}

// listSpans returns the span from a position to the current end, for the given partitions (nil for
// all) of each topic. An offset that is out of range stands for the start or the end. With
// committed, the end is the last stable offset instead of the high watermark.
func listSpans(ctx context.Context, client *kgo.Client, topics []string, partitions []int32, from position, committed bool) (spans []span, _ error) {
	adm := kadm.NewClient(client) // not closed here, because it shares the caller's client
	listEnds := adm.ListEndOffsets
	if committed {
		listEnds = adm.ListCommittedOffsets
	}
	details, err := adm.ListTopicsWithInternal(ctx, topics...)
	if err != nil {
		return nil, fmt.Errorf("read the offsets of %s: %w", strings.Join(topics, ", "), err)
	}
	var starts kadm.ListedOffsets
	var startErr error
	switch from.kind {
	case atTime:
		starts, startErr = adm.ListOffsetsAfterMilli(ctx, from.millis, topics...)
	default:
		starts, startErr = adm.ListStartOffsets(ctx, topics...)
	}
	ends, endErr := listEnds(ctx, topics...)
	for _, topic := range topics {
		numbers, err := selectPartitions(details[topic], partitions)
		if err != nil {
			return nil, fmt.Errorf("read the offsets of %s: %w", topic, err)
		}
		for _, number := range numbers {
			s := span{topicPartition: topicPartition{topic, number}}
			start, errAtStart := listedOffset(starts, startErr, s.topicPartition)
			if s.to, err = listedOffset(ends, endErr, s.topicPartition); errAtStart != nil || err != nil {
				return nil, fmt.Errorf("read the offsets of %s: %w", s.topicPartition, cmp.Or(errAtStart, err))
			}
			if s.from = min(max(start, from.offset), s.to); from.kind == atEnd {
				s.from = s.to
			}
			spans = append(spans, s)
		}
	}
	return spans, nil
}

// errNoTopic is not retriable, unlike the protocol error that it replaces.
var errNoTopic = errors.New("the topic does not exist (UNKNOWN_TOPIC_OR_PARTITION); `cairn topic list` shows the existing topics")

// selectPartitions returns the wanted partitions of a topic in order, or all if wanted is empty.
func selectPartitions(t kadm.TopicDetail, wanted []int32) ([]int32, error) {
	switch {
	case errors.Is(t.Err, kerr.UnknownTopicOrPartition):
		return nil, errNoTopic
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

// listedOffset returns one partition's offset. An error of the listing counts only if that partition
// is missing, so that an offline partition does not prevent reading the others.
func listedOffset(listed kadm.ListedOffsets, listErr error, p topicPartition) (int64, error) {
	o, ok := listed.Lookup(p.topic, p.partition)
	if !ok || o.Err == nil && o.Offset < 0 {
		return 0, cmp.Or(listErr, error(kerr.LeaderNotAvailable))
	}
	return o.Offset, o.Err
}
