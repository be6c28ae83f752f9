package records

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/broker/batch"
)

// WalkFetched is like Reader.Scan, for the batches of one fetch response that the caller has
// requested itself. It leaves the range's start where the next fetch must begin.
func WalkFetched(ctx context.Context, s *batch.Streamer, p *kmsg.FetchResponseTopicPartition, r *Range, visit func(*Record) error) error {
	if len(p.RecordBatches) == 0 {
		return nil
	}
	return (&Reader{source: prefetched{p}, streamer: s}).step(ctx, r, 0, visit)
}

// Clone returns a copy that shares no memory with the fetch response, and the memory that it takes.
func (r *Record) Clone() (Record, int) { return r.clone(0), r.memory() }

type prefetched struct {
	response *kmsg.FetchResponseTopicPartition
}

func (p prefetched) fetch(context.Context, int32, int64, int32) (*kmsg.FetchResponseTopicPartition, error) {
	return p.response, nil
}
