package sink

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/base/limits"
	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/servicekit/records"
	"cairn/engine/services/connect/reader"
	"cairn/engine/services/connect/task"
)

// The sink has `start.from=latest`, and was restored from a backup without positions. It has
// skipped the restored records, which the original may not have sent. Grade: bad.
const codeRestoreSkipped task.Code = "sink-restore-skipped"

// restore adapts a state that has come from a backup. New records will take offsets that the original
// has used, so each topic gets a new stream.
func (r *runner) restore(ctx context.Context) error {
	stored, err := loadTopics(r.env.State)
	if err != nil {
		return err
	}
	stored = slices.DeleteFunc(stored, func(t *topic) bool { return r.topics[t.name] != nil })
	if _, err := r.input.Restore(ctx, partitionsOf(stored)); err != nil { // they may be selected again
		return err
	}
	repeated, err := r.input.Restore(ctx, r.partitions())
	if err != nil {
		return err
	}
	r.input.Resumed(repeated)
	if slices.ContainsFunc(r.partitions(), func(p *partition) bool { return p.At.Offset == reader.Latest && p.Latest > 0 }) {
		r.env.Incident(task.Incident{
			Code: codeRestoreSkipped, Effect: task.Gap,
			Text: "the backup has no positions, and start.from is latest; set the offsets to send the restored records",
		})
	}
	for _, t := range slices.AppendSeq(stored, maps.Values(r.topics)) {
		for _, p := range t.partitions {
			if p.At.Offset == reader.Latest {
				p.At = reader.At(p.Latest) // no original has sent the records after the restored end
			}
			t.id = t.partitions[0].TopicID // also for a partition that the restored topic lacks
			p.TopicID = t.id
			p.plan(reader.At(min(p.planned.Offset, p.Latest)))
		}
		t.renewStream()
		r.touch(t, 0)
	}
	r.restoring, r.crashed, r.commitAt = false, false, time.Time{}
	return nil
}

// countCrash counts what an earlier task may have delivered after its last commit.
func (r *runner) countCrash(ctx context.Context) {
	var waiting int64
	all := r.partitions()
	most := commitRecords + int64(len(all))*int64(r.target.RecordsMax)
	if r.input.Measure(ctx, all) != nil {
		waiting = most
	}
	for _, p := range all {
		waiting += max(p.Latest-max(p.At.Offset, 0), 0)
	}
	r.countRepeated(min(waiting, most))
	r.crashed = false
}

func (r *runner) countRepeated(n int64) {
	if n > 0 {
		r.env.Incident(task.Incident{
			Code: task.CodeDeliveryRepeated, Effect: task.Repeated, Allowed: true, Records: n,
			Text: "the task ended before it had stored their delivery",
		})
	}
}

// repeatPlanned delivers the batches that an earlier task may or may not have delivered.
func (r *runner) repeatPlanned(ctx context.Context) (repeated bool, err error) {
	defer r.input.Release()
	for _, p := range r.partitions() {
		if !p.hasPlan() || !p.Readable() || p.postponed != nil {
			continue
		}
		b, err := r.reread(ctx, p)
		if r.noteRead(err); err != nil {
			continue
		}
		r.countRepeated(int64(len(b.Records)))
		if err := r.deliver(ctx, []*Batch{b}); err != nil {
			return true, err
		}
		repeated = true
	}
	return repeated, nil
}

// reread returns the part of a planned batch that the log still has.
func (r *runner) reread(ctx context.Context, p *partition) (*Batch, error) {
	end := &partition{Cursor: p.Ahead(p.planned)}
	for _, res := range r.input.Repair(ctx, []*partition{end}) {
		if res.Err != nil {
			return nil, res.Err
		}
		if res.Rewound {
			r.shortenPlan(p, end.At)
		}
	}
	b := r.newBatch(p)
	for b.Repeat = true; b.end.Offset < p.planned.Offset; {
		res := r.input.FetchAt(ctx, p, b.end.Offset, reader.Request{Bytes: limits.RecordFetchBytes, Wait: retryInterval})
		if res.Response == nil {
			return nil, cmp.Or(res.Err, kafkaclient.ErrOmitted)
		}
		if len(res.Response.RecordBatches) == 0 {
			// Either a new leader's high watermark lags, or a plan without an epoch was truncated.
			if res = r.input.FetchAt(ctx, end, end.At.Offset, reader.Request{Bytes: 1}); !errors.Is(res.Err, kerr.OffsetOutOfRange) {
				return nil, kerr.OffsetNotAvailable
			}
			r.shortenPlan(p, b.end)
			break
		}
		p.fetched = res
		if err := b.fill(ctx, p.planned.Offset, func(*records.Record) bool { return true }); err != nil {
			return nil, err
		}
	}
	return b, nil
}

func (r *runner) shortenPlan(p *partition, end reader.Position) {
	p.plan(end)
	p.topic.renewStream()
	r.touch(p.topic, 0)
}
