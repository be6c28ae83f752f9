package kafkaread

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// stopsShown is how many partitions Stops.Note names.
const stopsShown = 5

// Stop is the last stable offset of a partition.
type Stop struct {
	Partition int32
	Offset    int64
}

// Stops lists where open transactions hold back offsets that a committed read has selected.
type Stops []Stop

// Note describes the stops of a read such as "the export". It returns "" if there are none.
func (stops Stops) Note(read string) string {
	if len(stops) == 0 {
		return ""
	}
	var names []string
	for _, s := range stops[:min(len(stops), stopsShown)] {
		names = append(names, fmt.Sprintf("offset %d of partition %d", s.Offset, s.Partition))
	}
	if more := len(stops) - stopsShown; more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return "a transaction is still open, so " + read + " stops at " + strings.Join(names, ", ")
}

// CutToStable ends each range at its partition's last stable offset, which can leave it empty. The
// ranges are ordered by partition, and come from a lookup with read_uncommitted. Because that
// lookup was earlier, a record that has arrived since then causes no stop.
//
// If p is not nil, a partition may have only one range, and has a stop only if the removed offsets
// can hold records of that period.
func (r *Reader) CutToStable(ctx context.Context, ranges []Range, p *Period) (stable []Range, stops Stops, _ error) {
	if len(ranges) == 0 {
		return nil, nil, nil
	}
	var partitions []int32
	for _, whole := range ranges {
		partitions = append(partitions, whole.Partition)
	}
	ends, err := r.Offsets(ctx, slices.Compact(partitions), Latest, true)
	if err != nil {
		return nil, nil, err
	}
	var held []Range
	for _, whole := range ranges {
		end := ends[whole.Partition]
		stable = append(stable, Range{Partition: whole.Partition, Start: min(whole.Start, end), End: min(whole.End, end)})
		if start := max(whole.Start, end); start < whole.End {
			held = append(held, Range{Partition: whole.Partition, Start: start, End: whole.End})
		}
	}
	if p != nil && held != nil {
		if held, _, err = r.NarrowQuickly(ctx, held, *p); err != nil {
			return nil, nil, err
		}
	}
	for _, h := range held {
		stops = append(stops, Stop{h.Partition, ends[h.Partition]})
	}
	return stable, slices.Compact(stops), nil
}
