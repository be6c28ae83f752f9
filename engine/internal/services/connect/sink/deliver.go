package sink

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/internal/services/records"
)

// errFull ends the walk of a fetch response.
var errFull = errors.New("the batch is full")

// drain delivers everything that a fetch has returned, and starts the leader's next fetch.
func (r *reader) drain(ctx context.Context, f *fetch) error {
	if r.fetches[f.leader] != f {
		return nil
	}
	f.cancel()
	delete(r.fetches, f.leader)
	failure := f.err
	if failure == nil {
		failure = r.accept(ctx, f.partitions, f.response)
	}
	var delay time.Duration
	behind, received := false, false
	for pending := withFetched(f.partitions); len(pending) > 0; pending = withFetched(pending) {
		batches, more, err := r.cutRound(ctx, pending)
		behind, received, failure = more, true, firstError(failure, err)
		if err := r.deliver(ctx, batches); err != nil {
			return err
		}
	}
	switch r.noteRead(failure); {
	case failure != nil && !received:
		delay = retryInterval
	case received && !behind:
		delay = r.target.Linger
	}
	r.startFetch(ctx, f.leader, r.byLeader()[f.leader], delay)
	return nil
}

func firstError(a, b error) error {
	if a != nil {
		return a
	}
	return b
}

func withFetched(partitions []*partition) []*partition {
	return slices.DeleteFunc(slices.Clone(partitions), func(p *partition) bool { return p.fetched == nil })
}

// cutRound returns the next batch of each partition, as far as the task's memory allows. It also
// reports whether any of these partitions has more records.
func (r *reader) cutRound(ctx context.Context, partitions []*partition) (batches []*Batch, more bool, failure error) {
	memory := 0
	for _, p := range partitions {
		if memory >= r.env.MemoryBytes/4 {
			break
		}
		b, end, bytes, batchMemory := p.newBatch(), p.fetched.LastStableOffset, 0, 0
		err := r.fill(ctx, b, math.MaxInt64, func(record *records.Record, size int) bool {
			bytes, batchMemory = bytes+record.Size, batchMemory+size
			return len(b.Records) == 0 || len(b.Records) < r.target.RecordsMax && bytes <= r.target.BytesMax && batchMemory <= r.env.MemoryBytes/4
		})
		memory, more, failure = memory+batchMemory, more || b.end < end, firstError(failure, err)
		if b.end > p.Offset {
			batches = append(batches, b)
		}
	}
	return batches, more, failure
}

func (p *partition) newBatch() *Batch {
	return &Batch{Topic: p.topic.name, Partition: p.index, Stream: p.topic.Stream, from: p, end: p.Offset}
}

// fill adds the partition's fetched records below an offset to a batch, for as long as they fit.
func (r *reader) fill(ctx context.Context, b *Batch, below int64, fits func(r *records.Record, memory int) bool) error {
	p, span := b.from, records.Range{Partition: b.Partition, Start: b.end, End: below}
	err := records.WalkFetched(ctx, &r.streamer, p.fetched, &span, func(borrowed *records.Record) error {
		record, memory := borrowed.Clone()
		if !fits(&record, memory) {
			span.Start = record.Offset
			return errFull
		}
		b.Records = append(b.Records, record)
		return nil
	})
	if b.end = span.Start; errors.Is(err, errFull) {
		return nil
	}
	if p.fetched = nil; err != nil {
		return fmt.Errorf("topic %s: %w", b.Topic, err)
	}
	return nil
}

// repeatPlanned delivers the batches that an earlier task may or may not have delivered.
func (r *reader) repeatPlanned(ctx context.Context) (repeated bool, err error) {
	for _, p := range r.readable() {
		if p.Planned == 0 {
			continue
		}
		b, err := r.reread(ctx, p)
		if r.noteRead(err); err != nil || b == nil {
			continue
		}
		r.env.Meters.Repeated.Add(int64(len(b.Records)))
		if err := r.deliver(ctx, []*Batch{b}); err != nil {
			return true, err
		}
		repeated = true
	}
	return repeated, nil
}

// reread returns a partition's planned batch, or nil if its first records have been deleted.
func (r *reader) reread(ctx context.Context, p *partition) (*Batch, error) {
	b, one := p.newBatch(), []*partition{p}
	for b.end < p.Planned {
		request := fetchRequest(one, retryInterval)
		request.Topics[0].Partitions[0].FetchOffset = b.end
		response, err := request.RequestWith(ctx, r.catalog.client.Broker(int(p.leader)))
		if err == nil {
			err = r.accept(ctx, one, response)
		}
		if err != nil || p.Planned == 0 {
			return nil, err
		}
		if p.fetched == nil { // a new leader's high watermark lags, or the log was truncated
			if end, err := r.catalog.end(ctx, p); err != nil || end > b.end {
				return nil, firstError(err, kerr.OffsetNotAvailable)
			}
			break
		}
		if err := r.fill(ctx, b, p.Planned, func(*records.Record, int) bool { return true }); err != nil {
			return nil, err
		}
	}
	return b, nil
}

// deliver hands batches to the target, and advances the positions past those that it completes.
func (r *reader) deliver(ctx context.Context, batches []*Batch) error {
	r.status.busy.Store(true)
	defer r.status.active.Store(true)
	defer r.status.busy.Store(false)
	counts := make([]int, len(batches))
	for i, b := range batches {
		if counts[i] = len(b.Records); counts[i] > 0 && r.target.Repeatable {
			b.from.Planned = b.end
			r.touch(b.from.topic, 0)
		}
	}
	if !time.Now().Before(r.commitAt) {
		if err := r.commit(ctx); err != nil {
			return err
		}
	}
	for _, b := range batches {
		if err := r.removeUnreadable(ctx, b); err != nil {
			return err
		}
	}
	done, err := r.deliverAndCommit(ctx, batches)
	for i, b := range batches[:done] {
		p := b.from
		p.Offset, p.Records, p.Planned = b.end, p.Records+int64(counts[i]), 0
		if r.uncommitted += counts[i]; r.uncommitted < commitRecords {
			r.touch(p.topic, commitInterval)
		} else {
			r.touch(p.topic, 0)
		}
	}
	return err
}

// deliverAndCommit calls the target, which blocks during an outage. Earlier deliveries are still
// committed on time. The target does not use the reader, so the timer's goroutine may.
func (r *reader) deliverAndCommit(ctx context.Context, batches []*Batch) (int, error) {
	if len(r.changed) > 0 {
		committed := make(chan struct{})
		timer := time.AfterFunc(time.Until(r.commitAt), func() {
			defer close(committed)
			defer r.env.Recover()
			if err := r.commit(ctx); err != nil {
				r.env.Fail(err)
			}
		})
		defer func() {
			if !timer.Stop() {
				<-committed
			}
		}()
	}
	return r.target.Deliver(ctx, batches)
}

// removeUnreadable writes a dead letter for each record whose contents could not be loaded. The letter
// says where the record is.
func (r *reader) removeUnreadable(ctx context.Context, b *Batch) error {
	for i := range b.Records {
		if record := &b.Records[i]; record.Unreadable != "" {
			if err := b.DeadLetter(ctx, r.env, record, errors.New(record.Unreadable)); err != nil {
				return err
			}
		}
	}
	b.Records = slices.DeleteFunc(b.Records, func(record records.Record) bool { return record.Unreadable != "" })
	return nil
}
