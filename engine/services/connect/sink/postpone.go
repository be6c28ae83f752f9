package sink

import (
	"context"
	"fmt"
	"slices"
	"time"

	"cairn/engine/servicekit/records"
	"cairn/engine/services/connect/task"
)

// The server returns an error for the last record of a partition, and the sink cannot yet tell
// whether the record or the server is at fault. It retries that record, and meanwhile sends the
// other partitions. Grade: bad.
const codePostponed task.Code = "sink-record-postponed"

// postponement is the one record of a batch that has no outcome yet.
type postponement struct {
	batch  *Batch
	from   int64 // the position before the batch
	record records.Record
	memory int
	due    time.Time
	reason error
}

// Postpone lets the target complete the batch without one of its records. The partition's position
// stays, and after the delay the batch is delivered again with only that record. Postpone returns
// false if there is no room for the record. Only Deliver's goroutine may call it.
func (b *Batch) Postpone(r *records.Record, delay time.Duration, reason error) bool {
	used := 0
	for _, p := range b.runner.postponed() {
		used += p.postponed.memory
	}
	if b.from.postponed != nil || used >= b.runner.roundBytes() {
		return false
	}
	record, memory := r.Clone()
	b.from.postponed = &postponement{b, b.from.At.Offset, record, memory, time.Now().Add(delay), reason}
	return true
}

func (r *runner) postponed() []*partition {
	return slices.DeleteFunc(r.partitions(), func(p *partition) bool { return p.postponed == nil })
}

// setAside releases everything but the postponed record.
func (p *partition) setAside() {
	p.fetched, p.postponed.batch.Records = nil, []records.Record{p.postponed.record}
}

// retryPostponed delivers the postponed records that are due, and reports those that remain.
func (r *runner) retryPostponed(ctx context.Context) error {
	var findings []task.Finding
	for _, p := range r.postponed() {
		if w := p.postponed; !time.Now().Before(w.due) && ctx.Err() == nil {
			p.postponed = nil
			if err := r.deliver(ctx, []*Batch{w.batch}); err != nil {
				return err
			}
		}
		if w := p.postponed; w != nil {
			findings = append(findings, task.Finding{
				Code: codePostponed, Subject: fmt.Sprintf("partition/%s-%d", p.topic.name, p.Name.Index), Bad: true,
				Text: fmt.Sprintf("offset %d of %s keeps failing, and is retried: %v", w.record.Offset, p, w.reason),
			})
		}
	}
	r.status.change(func(s *status) { s.postponed = findings })
	return nil
}
