package reader

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/base/backoff"
	"cairn/engine/kafka/batch"
	"cairn/engine/servicekit/kafkaclient"
)

// Each timeout gives the next fetch more time, until that suffices for 1 MB at 500 bytes per second.
const extraTimeStep, extraTimeMax = 30 * time.Second, 2000 * time.Second

// Request describes a fetch.
type Request struct {
	// Bytes limits the response, except for its first batch. ResponseBytesMax, if not zero, makes a
	// larger response fail.
	Bytes, ResponseBytesMax int
	// Wait is how long the broker waits for records.
	Wait time.Duration

	// The other fields are for Watch. Delay postpones the request.
	Delay time.Duration
	// Reuse lends the reader's buffer to the poll, which ends the life of earlier results.
	Reuse bool
	// BrokersMax, if not zero, limits the number of concurrent polls.
	BrokersMax int
}

// Result is a partition's part of a fetch response.
type Result[P Partition] struct {
	Partition P
	// Offset was requested.
	Offset int64
	// Response is nil after an error, or if the broker has omitted the partition. It is valid until the
	// reader's next fetch.
	Response *kmsg.FetchResponseTopicPartition
	// After an Err, refresh the metadata and call Repair.
	Err error

	passed int // the bytes of the batches that Advance has left behind
}

// Advance returns the position at a later offset within the response, after that many further records.
// The offsets of successive calls must not decrease.
func (res *Result[P]) Advance(p Position, offset, records int64) Position {
	for scan := batch.Scan(res.Response.RecordBatches[res.passed:]); scan.Next() && scan.Header().BaseOffset < offset; {
		h := scan.Header()
		if end := min(h.NextOffset(), offset); end > p.Offset {
			p = p.Advance(end, h.LeaderEpoch, 0)
		}
		if h.NextOffset() <= offset {
			res.passed += h.Size()
		}
	}
	p.Offset, p.Records = offset, p.Records+records
	return p
}

// Watch is a fetch request to one broker.
type Watch[P Partition] struct {
	// Received is the wall time at which a long poll has ended.
	Received time.Time

	broker     int32
	partitions []P
	request    kafkaclient.Fetch
	// reads has the reads of a long poll, without their limits.
	reads  map[*Cursor]kafkaclient.Read
	cancel context.CancelFunc

	responses []*kmsg.FetchResponseTopicPartition
	err       error
	took      time.Duration
}

func (w *Watch[P]) run(ctx context.Context, client *kafkaclient.Client) {
	began := time.Now()
	w.responses, w.err = client.Fetch(ctx, w.broker, w.request)
	w.took = time.Since(began)
}

// Fetch fetches partitions that have the same leader, and returns their results in order.
func (r *Reader[P]) Fetch(ctx context.Context, partitions []P, q Request) []Result[P] {
	return r.fetch(ctx, r.prepare(partitions, q))
}

// FetchAt fetches one partition from the given offset.
func (r *Reader[P]) FetchAt(ctx context.Context, p P, offset int64, q Request) *Result[P] {
	w := r.prepare([]P{p}, q)
	w.request.Reads[0].Offset = offset
	return &r.fetch(ctx, w)[0]
}

func (r *Reader[P]) fetch(ctx context.Context, w *Watch[P]) (results []Result[P]) {
	w.request.Buffer = &r.buffer
	w.run(ctx, r.Client)
	for i := range w.partitions {
		results = append(results, r.accept(w, i))
	}
	return results
}

// Watch makes sure that a long poll covers each of the partitions that is readable. It keeps the polls
// that do, because ending one closes its connection. The result is false if there are too many brokers.
func (r *Reader[P]) Watch(ctx context.Context, partitions []P, q Request) (covered bool) {
	covered = true
	for _, group := range ByLeader(partitions) {
		old := r.watches[group[0].base().leader.Broker]
		group = slices.DeleteFunc(group, func(p P) bool { return !p.base().Readable() })
		switch {
		case !slices.ContainsFunc(group, func(p P) bool { return !old.covers(p) }):
			continue
		case old != nil:
			old.cancel()
		case q.BrokersMax > 0 && len(r.watches) >= q.BrokersMax:
			covered = false
			continue
		}
		first := rand.N(len(group)) // the first partition can fill the response, and none may starve
		r.start(ctx, r.prepare(slices.Concat(group[first:], group[:first]), q), q)
	}
	return covered
}

func (r *Reader[P]) start(ctx context.Context, w *Watch[P], q Request) {
	ctx, w.cancel = context.WithCancel(ctx)
	r.watches[w.broker], w.reads = w, make(map[*Cursor]kafkaclient.Read, len(w.partitions))
	for _, p := range w.partitions {
		w.reads[p.base()] = p.base().readAt(p.Unread())
	}
	if q.Reuse {
		w.request.Buffer, r.buffer = new(r.buffer), nil
	}
	r.Env.Go(&r.watching, func() {
		defer w.cancel()
		if !backoff.Sleep(ctx, q.Delay) {
			return
		}
		w.run(ctx, r.Client)
		w.Received = r.Env.Clock.Now().Wall
		select {
		case r.Woken <- w:
		case <-ctx.Done():
		}
	})
}

// Watched reports whether a long poll will bring the partition's next records.
func (r *Reader[P]) Watched(p P) bool { return r.watches[p.base().leader.Broker].covers(p) }

// Finish returns the results of a long poll, for the partitions that still are where it has read them.
func (r *Reader[P]) Finish(w *Watch[P]) (results []Result[P]) {
	if r.watches[w.broker] != w {
		return nil
	}
	if delete(r.watches, w.broker); w.request.Buffer != nil {
		r.buffer = *w.request.Buffer
	}
	for i, p := range w.partitions {
		if w.covers(p) && !errors.Is(w.err, context.Canceled) {
			results = append(results, r.accept(w, i))
		}
	}
	return results
}

func (w *Watch[P]) covers(p P) bool {
	c := p.base()
	return w != nil && c.Readable() && w.reads[c] == c.readAt(p.Unread())
}

func (r *Reader[P]) prepare(partitions []P, q Request) *Watch[P] {
	w := &Watch[P]{broker: partitions[0].base().leader.Broker, partitions: partitions, request: kafkaclient.Fetch{
		BytesMax: q.Bytes, PartitionBytesMax: q.Bytes, Wait: q.Wait, Committed: true, ResponseBytesMax: q.ResponseBytesMax,
	}}
	for _, p := range partitions {
		read := p.base().readAt(p.Unread())
		if r.Metered {
			read.BytesMax = r.thrift.limit(p.base().sizes, q.Bytes)
			w.request.ExtraTime = max(w.request.ExtraTime, p.base().extraTime)
		}
		w.request.Reads = append(w.request.Reads, read)
	}
	return w
}

func (r *Reader[P]) accept(w *Watch[P], i int) Result[P] {
	res, c := Result[P]{Partition: w.partitions[i], Offset: w.request.Reads[i].Offset, Err: w.err}, w.partitions[i].base()
	if w.err == nil && w.responses[i] != nil {
		res.Err = kerr.ErrorForCode(w.responses[i].ErrorCode)
	}
	if errors.Is(res.Err, kafkaclient.ErrStalled) { // a gateway may pass on only whole responses
		c.extraTime = min(2*c.extraTime+extraTimeStep, extraTimeMax)
	}
	if res.Err != nil || w.responses[i] == nil {
		c.outOfRange = c.outOfRange || errors.Is(res.Err, kerr.OffsetOutOfRange)
		return res
	}
	res.Response = w.responses[i]
	if c.Latest = res.Response.LastStableOffset; c.Latest < 0 {
		c.Latest = res.Response.HighWatermark
	}
	if res.Offset >= c.Latest {
		c.extraTime = 0
	} else if len(res.Response.RecordBatches) > 0 {
		c.extraTime = min(c.extraTime, w.took)
	}
	if r.Metered {
		r.thrift.observe(&c.sizes, res.Response.RecordBatches, w.request.BytesMax)
	}
	return res
}
