package records

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/batch"
)

// WalkFetched is like Reader.Scan, for the batches of one fetch response that the caller has
// requested itself. It leaves the range's start where the next fetch must begin.
func WalkFetched(ctx context.Context, s *batch.Streamer, p *kmsg.FetchResponseTopicPartition, r *Range, visit func(*Record) error) error {
	if len(p.RecordBatches) == 0 {
		return nil
	}
	before := r.Start
	err := (&Reader{streamer: s}).walk(ctx, p, r, visit)
	if err == nil && r.Start == before && !r.empty() {
		return fmt.Errorf("read partition %d at offset %d: the response ends before that offset", r.Partition, r.Start)
	}
	return err
}

// Clone returns a copy that shares no memory with the fetch response, and the memory that it takes.
func (r *Record) Clone() (Record, int) { return r.clone(0), r.memory() }
