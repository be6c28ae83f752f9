package records

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"time"

	"cairn/engine/base/backoff"
	"cairn/engine/base/limits"
	"cairn/engine/kafka/kafkaread"
)

const (
	// tailInterval is how often an idle tail asks for the end offsets. Polling takes one request for
	// each leader and no goroutine, where long fetches would need a goroutine and a buffer for each.
	tailInterval = 200 * time.Millisecond
	// tailPredicateInterval replaces it for a tail with a Predicate, which may start a process per read.
	tailPredicateInterval = time.Second
	// tailRefreshInterval is how often a tail looks for new partitions.
	tailRefreshInterval = 3 * time.Second
)

// Tail follows the ends of partitions.
type Tail struct {
	Topic   *Topic
	Readers *Readers
	// Positions holds, as its Start, the next offset of each partition. It is ordered by partition.
	Positions []Range
	// AllPartitions makes the tail also follow partitions that are added later.
	AllPartitions bool
	// Filter and BytesMax are as in Query.
	Filter   Filter
	BytesMax int
	// Predicate may be nil. During a call of send, Failures has those of the records just read, and
	// Warnings are the latest ones.
	Predicate Predicate
	Failures  Failures
	Warnings  *Warnings
	// Incomplete says, during a call of send, why records before those may be missing.
	Incomplete string
}

// Follow calls send with the records that arrive, until ctx ends or a call fails. During the call,
// Positions are just past those records. A slow send delays the tail, and loses nothing.
func (t *Tail) Follow(ctx context.Context, send func([]Record) error) error {
	interval := tailInterval
	if t.Predicate != nil {
		interval = tailPredicateInterval
	}
	for refreshed := time.Now(); ; {
		if t.AllPartitions && time.Since(refreshed) >= tailRefreshInterval {
			if err := t.Topic.retry(ctx, func() error { return t.Topic.log.Refresh(ctx) }); err != nil {
				return err
			}
			refreshed = time.Now()
		}
		if err := t.catchUp(ctx, send); err != nil {
			return err
		}
		if !backoff.Sleep(ctx, interval) {
			return ctx.Err()
		}
	}
}

// catchUp sends the records up to the current end offsets.
func (t *Tail) catchUp(ctx context.Context, send func([]Record) error) error {
	added := int32(0)
	if n := len(t.Positions); n > 0 {
		added = t.Positions[n-1].Partition + 1
	}
	for ; t.AllPartitions && added < t.Topic.Partitions(); added++ {
		t.Positions = append(t.Positions, Range{Partition: added})
	}
	partitions := make([]int32, len(t.Positions))
	for i, r := range t.Positions {
		partitions[i] = r.Partition
	}
	ends, err := t.Topic.log.Offsets(ctx, partitions, kafkaread.Latest, t.Topic.Committed)
	if err != nil {
		return err
	}
	rest := slices.Clone(t.Positions)
	for i := range rest {
		rest[i].End = ends[rest[i].Partition]
	}
	for Count(rest) > 0 {
		var page Page
		warnings, err := t.Readers.Search(ctx, t.Topic, t.Predicate, func(rd *Reader) (err error) {
			page, err = rd.Page(ctx, Query{Ranges: rest, Limit: limits.RecordPageMax, Filter: t.Filter, BytesMax: t.BytesMax, Budget: DefaultBudget})
			return err
		})
		if err != nil {
			return err
		}
		rest = page.Rest
		for i, unread := 0, rest; i < len(t.Positions); i++ {
			r := &t.Positions[i]
			if len(unread) > 0 && unread[0].Partition == r.Partition {
				r.Start, unread = unread[0].Start, unread[1:]
			} else {
				r.Start = max(r.Start, ends[r.Partition])
			}
			r.End = r.Start
		}
		changed := warnings != nil && !reflect.DeepEqual(warnings, t.Warnings)
		t.Incomplete = t.Topic.Incomplete()
		if len(page.Records) > 0 || page.Failures.Count > 0 || changed || t.Incomplete != "" {
			t.Failures, t.Warnings = page.Failures, cmp.Or(warnings, t.Warnings)
			if err := send(page.Records); err != nil {
				return err
			}
		}
	}
	return nil
}
