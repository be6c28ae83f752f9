package kafkaread

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/periodquery"
)

// Period is the timestamps from From up to, but not including, To, in Unix milliseconds.
// math.MinInt64 and math.MaxInt64 are open ends.
type Period = periodquery.Period

// Range is the offsets of a partition from Start up to, but not including, End.
type Range = periodquery.Range

// Narrow returns the parts of the ranges that can hold records of a period, however late or out of
// order those arrived. The caller must still test each record's timestamp.
//
// It takes at most one range for each partition. The result keeps their order, and has up to
// periodquery.RangesMax ascending ranges for each, or none. Offsets that were deleted remain in it, so
// that a fetch reports them. A leader without an index of timestamps, such as Kafka or an older
// release, leaves its ranges whole. Narrow waits for a leader that must first read its log to build the
// index. It needs the right to read the topic.
func (r *Reader) Narrow(ctx context.Context, ranges []Range, p Period) ([]Range, error) {
	n := newNarrowing(ranges, p)
	for more := true; more; {
		var err error
		if more, err = n.round(ctx, r); err != nil {
			return nil, err
		}
	}
	narrowed, _ := n.result()
	return narrowed, nil
}

// NarrowQuickly is like Narrow, but sends each leader one request, which takes a fraction of a second.
// indexed is false if the result includes offsets that their leader has not examined. A leader keeps
// what it has indexed, so a later call gets further.
func (r *Reader) NarrowQuickly(ctx context.Context, ranges []Range, p Period) (_ []Range, indexed bool, _ error) {
	n := newNarrowing(ranges, p)
	if _, err := n.round(ctx, r); err != nil {
		return nil, false, err
	}
	narrowed, indexed := n.result()
	return narrowed, indexed, nil
}

// narrowing is the state of a Narrow.
type narrowing struct {
	period     Period
	partitions []int32
	progress   map[int32]*progress
}

// progress is one partition's part of a narrowing.
type progress struct {
	found periodquery.Collector
	rest  Range // not examined yet
	done  bool  // nothing is left, or the leader has no index
}

func newNarrowing(ranges []Range, p Period) *narrowing {
	n := &narrowing{period: p, progress: make(map[int32]*progress, len(ranges))}
	for _, r := range ranges {
		next := &progress{found: periodquery.Collector{Max: periodquery.RangesMax(len(ranges))}, rest: r}
		if p == (Period{From: math.MinInt64, To: math.MaxInt64}) {
			next.found.Add(r)
			next.rest.Start = r.End
		}
		next.done = next.rest.Start >= r.End
		n.partitions, n.progress[r.Partition] = append(n.partitions, r.Partition), next
	}
	return n
}

// round sends a request to each leader of an unfinished partition. It reports whether any partition
// has advanced, and so whether another round can.
func (n *narrowing) round(ctx context.Context, r *Reader) (advanced bool, _ error) {
	unfinished := slices.DeleteFunc(slices.Clone(n.partitions), func(p int32) bool { return n.progress[p].done })
	if len(unfinished) == 0 {
		return false, nil
	}
	err := r.EachLeader(ctx, unfinished, func(leader kmsg.Requestor, led []Partition) error {
		rests := make([]Range, len(led))
		for i, p := range led {
			rests[i] = n.progress[p.Index].rest
		}
		query := Query{Timestamp: Latest}
		query.Tags.Set(periodquery.Tag, periodquery.EncodeQuery(n.period, rests))
		results, _ := ListOffsets(ctx, leader, led, query) // the results have the error
		for i, result := range results {
			if result.Err != nil {
				return fmt.Errorf("partition %v: %w", led[i], result.Err)
			}
			p := n.progress[led[i].Index]
			p.apply(result.Tags)
			advanced = advanced || p.rest.Start > rests[i].Start
		}
		return nil
	})
	return advanced, err
}

func (p *progress) apply(tags kmsg.Tags) {
	var field []byte
	tags.Each(func(tag uint32, value []byte) {
		if tag == periodquery.Tag {
			field = value
		}
	})
	next, ranges, ok := periodquery.ParseResult(field, p.rest)
	if !ok {
		p.done = true
		return
	}
	for _, r := range ranges {
		p.found.Add(r)
	}
	p.rest.Start, p.done = next, next == p.rest.End
}

func (n *narrowing) result() (ranges []Range, indexed bool) {
	indexed = true
	for _, partition := range n.partitions {
		p := n.progress[partition]
		p.found.Add(p.rest)
		ranges, indexed = append(ranges, p.found.Ranges()...), indexed && p.rest.Start >= p.rest.End
	}
	return ranges, indexed
}
