package kafkaread

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/retry"
)

// ErrNoRecords means that a response has no complete batch of the range. It is temporary.
var ErrNoRecords = retry.Mark(errors.New("the leader returned no records"))

var (
	errThrottled = fmt.Errorf("%w: %w", ErrNoRecords, kerr.ThrottlingQuotaExceeded) // Kafka's throttled response is empty
	errBehind    = fmt.Errorf("%w: %w", ErrNoRecords, kerr.OffsetNotAvailable)      // a new leader's high watermark is behind
	errEmpty     = fmt.Errorf("%w, although it has the offsets", ErrNoRecords)
)

// Read is a range of a partition's offsets, from From up to but not including End.
type Read struct {
	Partition
	From, End int64
	// BytesMax limits the batches. The first batch of a response is returned whatever its size.
	BytesMax int32
}

// Chunk is the part of a Read that one response covers.
type Chunk struct {
	// The response's RecordBatches are cut to the complete batches that begin before the end of the
	// range. They can have records outside the range, and are valid as long as the requestor's response.
	kmsg.FetchResponseTopicPartition
	// Next is the offset at which to continue. It is at most the end of the range.
	Next int64
	// Deleted means that the offsets before Next were deleted unread. There are no batches then, and
	// LogStartOffset is set.
	Deleted bool
	// Err is nil if and only if Next is above the start of the range.
	Err error
}

// Fetch sends one request for distinct partitions, which does not wait for new records, and returns
// their results in order. The error is that of the whole request. A partition with deleted records can
// take a ListOffsets request too.
func Fetch(ctx context.Context, leader kmsg.Requestor, reads []Read, bytesMax int32, committed bool) ([]Chunk, error) {
	req := kmsg.NewPtrFetchRequest()
	req.MaxBytes, req.IsolationLevel = bytesMax, isolation(committed)
	for _, r := range reads {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.CurrentLeaderEpoch, p.FetchOffset, p.PartitionMaxBytes = r.Index, r.LeaderEpoch, r.From, r.BytesMax
		req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: r.Topic, TopicID: r.TopicID, Partitions: []kmsg.FetchRequestTopicPartition{p}})
	}
	resp, err := req.RequestWith(ctx, leader)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, err
	}
	chunks := make([]Chunk, len(reads))
	for i, r := range reads {
		chunks[i] = Chunk{Next: r.From, Err: errThrottled}
		if p := r.find(resp); p != nil {
			chunks[i] = r.chunk(p, committed)
		}
		c := &chunks[i]
		if c.ErrorCode == kerr.OffsetOutOfRange.Code && c.LogStartOffset < 0 { // Kafka does not say where the log starts
			starts, err := ListOffsets(ctx, leader, []Partition{r.Partition}, Query{Timestamp: Earliest})
			if err != nil {
				return nil, err
			}
			c.LogStartOffset, c.Err = starts[0].Offset, cmp.Or(starts[0].Err, c.Err)
		}
		if errors.Is(c.Err, kerr.OffsetOutOfRange) && c.LogStartOffset > r.From {
			c.Next, c.Deleted, c.ErrorCode, c.Err = min(c.LogStartOffset, r.End), true, 0, nil
		}
	}
	return chunks, nil
}

// find returns the partition's part of a response, or nil. From version 13 on, topics have no names.
func (p Partition) find(resp *kmsg.FetchResponse) *kmsg.FetchResponseTopicPartition {
	for _, t := range resp.Topics {
		matches := t.Topic == p.Topic || (t.Topic == "" && t.TopicID == p.TopicID)
		for i := range t.Partitions {
			if matches && t.Partitions[i].Partition == p.Index {
				return &t.Partitions[i]
			}
		}
	}
	return nil
}

// chunk returns what a response has of the range.
func (r Read) chunk(p *kmsg.FetchResponseTopicPartition, committed bool) Chunk {
	c := Chunk{FetchResponseTopicPartition: *p, Next: r.From, Err: kerr.ErrorForCode(p.ErrorCode)}
	if c.Err != nil {
		c.RecordBatches = nil
		return c
	}
	visible := p.HighWatermark
	if committed {
		visible = p.LastStableOffset
	}
	size, next, err := cut(p.RecordBatches, r.From, r.End)
	c.RecordBatches, c.Next = p.RecordBatches[:size], next
	switch {
	case next > r.From: // if a corrupt batch follows, the next fetch reports it
	case err != nil:
		c.Err = err
	case len(p.RecordBatches) > 0:
		c.Err = ErrNoRecords
	case p.LogStartOffset > r.From:
		c.Err = kerr.OffsetOutOfRange
	case visible < r.End:
		c.Err = errBehind
	default:
		c.Err = errEmpty
	}
	return c
}
