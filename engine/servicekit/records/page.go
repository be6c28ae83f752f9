package records

import (
	"context"
	"time"

	"cairn/engine/base/limits"
)

// Query describes one page of records.
type Query struct {
	// Ranges are ordered by partition and offset.
	Ranges []Range
	// Newest reads the ranges from their ends, and returns the newest record first.
	Newest bool
	// Limit is the maximum number of records, at least 1.
	Limit  int
	Filter Filter
	// BytesMax truncates keys, values and header values, if it is positive. The filter sees them whole.
	BytesMax int
	Budget   Budget
}

// Budget limits how much one call reads. A call always makes progress, so it can exceed its budget
// by a little for each partition.
type Budget struct {
	Bytes int64
	Time  time.Duration
}

// DefaultBudget is the budget of one HTTP request.
var DefaultBudget = Budget{Bytes: limits.RecordScanBytes, Time: limits.RecordScanTime}

// Page is the result of a Query.
type Page struct {
	// Records are in offset order within each partition. Partitions are merged by timestamp.
	Records []Record
	// Rest is what the next page has to read. A page can be empty although Rest is not.
	Rest []Range
	// ScannedRecords and ScannedBytes count what was read, including records that did not match.
	ScannedRecords, ScannedBytes int64
	Failures                     Failures
	// BudgetSpent is set if the budget has ended the page.
	BudgetSpent bool
}

// Page reads the first records of the ranges that match the filter.
func (rd *Reader) Page(ctx context.Context, q Query) (Page, error) {
	m := newMerge(q, 2*limits.RecordPageBytes)
	m.bytesLeft = limits.RecordPageBytes
	return m.page(ctx, rd)
}

// Stream calls send with one page after another, until the ranges are read or q.Limit records are
// sent. Unlike repeated calls of Reader.Page, it keeps the records that it has read ahead. Each page
// has q.Budget, and is borrowed until send returns. Neither a Reader nor the Predicate is held
// during send. p may be nil.
func (rs *Readers) Stream(ctx context.Context, t *Topic, p Predicate, q Query, send func(Page, *Warnings) error) error {
	m := newMerge(q, limits.RecordStreamBytes)
	for {
		var page Page
		warnings, err := rs.Search(ctx, t, p, func(rd *Reader) (err error) {
			page, err = m.page(ctx, rd)
			return err
		})
		if err != nil {
			return err
		}
		if err := send(page, warnings); err != nil || len(page.Rest) == 0 || m.recordsLeft == 0 {
			return err
		}
		m.spare = page.Records
	}
}
