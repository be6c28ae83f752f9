package records

import (
	"cmp"
	"context"
	"slices"
)

const (
	// Up to laterOffsetsMax offsets and laterBytesMax bytes, it is as cheap to read records as to sample them.
	laterOffsetsMax = 20_000
	laterBytesMax   = 8 << 20
	// orderSamples is the number of records whose timestamps tell whether the others are in order.
	orderSamples = 64
)

// RangesOfTimes is like Topic.Ranges, for a caller that compares each record's timestamp with the
// selected times. The first record at the end time ends a range only if the later records seem to be
// in order. They are not after the import of a file that is sorted by sensor, or newest first.
func (rd *Reader) RangesOfTimes(ctx context.Context, t *Topic, s Selection) ([]Range, error) {
	ranges, err := t.Ranges(ctx, s)
	if err != nil || s.ToTime == nil {
		return ranges, err
	}
	end := *s.ToTime
	s.ToTime = nil
	whole, err := t.Ranges(ctx, s)
	if err != nil || len(whole) != len(ranges) { // partitions were added
		return whole, err
	}
	later := slices.Clone(whole)
	for i := range later {
		later[i].Start = ranges[i].End
	}
	if Count(later) <= laterOffsetsMax {
		if older, err := rd.findOlder(ctx, later, end); err != nil || older {
			return whole, err
		}
	}
	if ordered, err := rd.ascendFrom(ctx, later, end); err != nil || !ordered {
		return whole, err
	}
	return ranges, nil
}

// findOlder looks for a record before a timestamp in the first laterBytesMax of the ranges, and advances
// the ranges past what it has read.
func (rd *Reader) findOlder(ctx context.Context, ranges []Range, timestamp int64) (found bool, err error) {
	bytesEnd := rd.bytes + laterBytesMax
	for i := 0; i < len(ranges) && err == nil; i++ {
		err = rd.Scan(ctx, &ranges[i], func(r *Record) error {
			if found = r.Unreadable == "" && r.Timestamp < timestamp; found || rd.bytes >= bytesEnd {
				return errStop
			}
			return nil
		})
	}
	if err == errStop {
		err = nil
	}
	return found, err
}

// ascendFrom reports whether the timestamps of evenly spread records never fall within a partition, and
// are not below the given one.
func (rd *Reader) ascendFrom(ctx context.Context, ranges []Range, timestamp int64) (bool, error) {
	samples := stratify(ranges)
	samples = samples[:min(len(samples), orderSamples)]
	slices.SortFunc(samples, func(a, b Range) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Start, b.Start))
	})
	ordered, previous := true, timestamp
	for i := 0; i < len(samples) && ordered; i++ {
		if i > 0 && samples[i].Partition != samples[i-1].Partition {
			previous = timestamp
		}
		err := rd.step(ctx, &samples[i], fetchBytesMin, func(r *Record) error {
			ordered, previous = r.Timestamp >= previous, r.Timestamp
			return errStop
		})
		if err != nil && err != errStop {
			return false, err
		}
	}
	return ordered, nil
}
