package uplink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/kafkaread"
	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/reader"
)

const (
	// watchTime is how long a broker holds a fetch for an idle link. Each one costs a remote source some
	// hundred bytes, and it must end before a NAT device drops the connection.
	watchTime  = time.Minute
	watchBytes = 64 << 10
	// watchesMax bounds the memory of concurrent long polls. Further brokers are polled every pollTime.
	// With more than fewBrokers, a batch above watchResponseBytesMax is fetched on its own.
	watchesMax, fewBrokers, watchResponseBytesMax = 32, 6, 1100 << 10
	pollTime                                      = 10 * time.Second
)

// reading is what a source knows of a stream.
type reading struct {
	// end is the last stable offset when the round began, so that a round does not chase a busy producer.
	end int64
	// stash holds fetched batches, from the one that has the offset stashFrom.
	stash     []byte
	stashFrom int64
}

// source keeps fetched batches until they are built into pieces, so that none is fetched twice.
type source struct {
	*reader.Reader[*stream]
	fetchBytes int
	budget     budget
	stashes    map[*stream]bool
	stashed    int // the size of all stashes
	// draining means that the stashes have been full in this round, so pieces end where they do.
	draining bool
	// spare has the memory of stashes that were read. lent is the stash that batches has returned last.
	spare delivery.Buffers
	lent  []byte
	// failed is told why a stream cannot be read.
	failed func(*stream, error)
}

// Unread returns the first offset that is in no batch yet.
func (s *stream) Unread() int64 {
	if s.next != nil {
		return s.next.to.Offset
	}
	return s.cursor().Offset
}

// poll finds out which streams have records, and fetches the first of them. Over a metered link, it
// fetches nothing that a long poll will bring, or that cannot be kept.
func (src *source) poll(ctx context.Context, streams []*stream) {
	for src.Metered && src.finishEnded() {
	}
	var pending []*stream
	for _, s := range streams {
		if s.end = s.Latest; s.stash == nil && (!src.Metered || !s.behind() && !src.Watched(s)) {
			pending = append(pending, s)
		}
	}
	for _, group := range reader.ByLeader(pending) {
		space := min(src.fetchBytes, src.budget.roundBytes()-src.stashed)
		if src.Metered && space <= 0 && src.Measure(ctx, group) == nil {
			for _, s := range group {
				s.end = s.Latest
			}
			continue
		}
		src.makeSpace()
		for _, res := range src.Fetch(ctx, group, reader.Request{Bytes: max(space, 1)}) {
			src.absorb(&res)
		}
	}
	if src.budget.lean() {
		src.release()
	}
}

func (src *source) absorb(res *reader.Result[*stream]) {
	s := res.Partition
	data, err := batchesOf(res)
	if err != nil {
		src.failed(s, err)
		return
	}
	s.end = s.Latest
	src.keep(s, res.Offset, data)
}

// batchesOf returns the complete batches of a response. It disguises aborted ones as control batches.
func batchesOf(res *reader.Result[*stream]) ([]byte, error) {
	if res.Response == nil {
		return nil, res.Err
	}
	return committed(res.Response.RecordBatches, res.Response.AbortedTransactions)
}

// committed verifies fetched batches, and sets the control bit in those of aborted transactions. So any
// suffix of the result can be read without the list. It modifies both arguments.
func committed(data []byte, aborted []kafkaread.Transaction) ([]byte, error) {
	const controlByte, controlBit = batch.ChecksumStart + 1, 0x20
	hidden, scan := kafkaread.NewFilter(aborted), batch.Scan(data)
	for scan.Next() {
		h, whole := scan.Header(), scan.Bytes()
		if err := batch.VerifyCRC(whole); err != nil {
			if scan.Position() > 0 {
				return data[:scan.Position()], nil
			}
			return nil, fmt.Errorf("batch at offset %d: %w", h.BaseOffset, err)
		}
		if hidden.Skips(whole) && h.Count > 0 {
			whole[controlByte] |= controlBit
		}
	}
	if scan.Position() == 0 {
		return nil, scan.Err()
	}
	return data[:scan.Position()], nil
}

// keep copies batches for the next read of the stream. A local source can fetch them again if there is
// no room. A remote one keeps batches of any size, and calls makeSpace before each response.
func (src *source) keep(s *stream, offset int64, data []byte) {
	src.drop(s)
	if len(data) == 0 || !src.Metered && src.stashed+len(data) > src.budget.roundBytes() {
		return
	}
	s.stash, s.stashFrom, src.stashes[s] = append(src.spare.Get(len(data)), data...), offset, true
	src.stashed += len(data)
	src.draining = src.draining || src.full()
}

func (src *source) drop(s *stream) {
	src.stashed -= len(s.stash)
	s.stash = nil
	delete(src.stashes, s)
}

// forget discards everything that was read ahead.
func (src *source) forget(s *stream) {
	src.drop(s)
	s.next = nil
}

// trim discards the pieces that were built ahead for streams that are not kept. Of those that have
// crossed a metered link, a round's worth waits for its turn.
func (src *source) trim(streams []*stream, kept map[*stream]bool) {
	space := src.budget.roundBytes()
	for _, s := range streams {
		switch {
		case s.next == nil || kept[s]:
		case src.Metered && space > 0 && s.next.data != nil && s.next.from == s.cursor():
			space -= len(s.next.data)
		default:
			s.next = nil
		}
	}
}

// full reports whether another fetch would displace batches that have crossed a metered link.
func (src *source) full() bool { return src.Metered && src.stashed > src.budget.roundBytes() }

// makeSpace discards stashes until they are within their limit.
func (src *source) makeSpace() {
	for s := range src.stashes {
		if !src.full() {
			return
		}
		src.drop(s)
	}
}

// preferFetched moves the streams whose records would otherwise be discarded to the front of their
// priority.
func (src *source) preferFetched(streams []*stream) {
	if src.draining = src.full(); !src.Metered {
		return
	}
	rank := func(s *stream) int {
		switch {
		case s.next != nil:
			return 0
		case s.stash != nil && src.draining:
			return 1
		}
		return 2
	}
	slices.SortStableFunc(streams, func(a, b *stream) int {
		return cmp.Or(cmp.Compare(a.topic.priority, b.topic.priority), cmp.Compare(rank(a), rank(b)))
	})
}

// batches returns batches from the one that has the offset. They are valid until the next call, or
// the next fetch.
func (src *source) batches(ctx context.Context, s *stream, offset int64) ([]byte, error) {
	src.spare.Put(src.lent)
	src.lent = s.stash
	if src.drop(s); src.lent != nil && s.stashFrom == offset {
		return src.lent, nil
	}
	src.makeSpace()
	return batchesOf(src.FetchAt(ctx, s, offset, reader.Request{Bytes: src.budget.limit(src.fetchBytes)}))
}

// startWatches makes sure that a long poll covers each of the streams, unless there are too many brokers.
func (src *source) startWatches(ctx context.Context, streams []*stream) (covered bool) {
	q := reader.Request{Bytes: watchBytes, Wait: watchTime, BrokersMax: watchesMax}
	if !src.Metered || len(reader.ByLeader(streams)) > fewBrokers {
		q.ResponseBytesMax = watchResponseBytesMax
	}
	return src.Watch(ctx, streams, q)
}

// finishEnded finishes a long poll that has ended, if there is one and its batches can be kept.
func (src *source) finishEnded() bool {
	if src.full() {
		return false
	}
	select {
	case w := <-src.Woken:
		src.finishWatch(w)
		return true
	default:
		return false
	}
}

// finishWatch takes the results of a long poll, and reports whether it has ended before its time.
func (src *source) finishWatch(w *reader.Watch[*stream]) (early bool) {
	src.makeSpace()
	for _, res := range src.Finish(w) {
		switch s := res.Partition; {
		case errors.Is(res.Err, kafkaclient.ErrUnreadable):
			early = true // the next poll takes a larger response, or reports this
		case res.Err != nil:
			src.failed(s, res.Err)
		case res.Response != nil && s.stash == nil:
			s.err, s.failures, early = nil, 0, early || len(res.Response.RecordBatches) > 0
			src.absorb(&res)
		}
	}
	return early
}
