package uplink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/broker/batch"
	"cairn/engine/internal/services/connect/delivery"
	"cairn/engine/internal/services/connect/kafkaclient"
	"cairn/engine/internal/services/connect/task"
	"cairn/engine/limits"
)

const (
	// watchTime is how long a broker holds a fetch for an idle link. Each one costs a remote source some
	// hundred bytes, and it must end before a NAT device drops the connection.
	watchTime  = time.Minute
	watchBytes = 64 << 10
	// watchesMax and watchResponseBytesMax bound the memory of concurrent long polls. Further brokers are
	// polled every pollTime, and a larger batch is fetched on its own.
	watchesMax, watchResponseBytesMax = 32, 1100 << 10
	pollTime                          = 10 * time.Second
	// unchecked is reading.checked before the position has been compared with the leader's log.
	unchecked = -2
)

// reading is what a source knows of a stream.
type reading struct {
	// latest is the last stable offset in the last response. end is its value when the round began, so
	// that a round does not chase a busy producer.
	latest, end int64
	// checked is the leader epoch under which the position is known to be in the log.
	checked int32
	// outOfRange means that the log no longer has the position.
	outOfRange bool
	// stash holds fetched batches, from the one that has the offset stashFrom.
	stash     []byte
	stashFrom int64
	watch     *watch
}

func newReading() reading { return reading{checked: unchecked} }

// source fetches committed records. Only its watches run on other goroutines.
type source struct {
	env        *task.Env
	client     *kafkaclient.Client
	fetchBytes int
	buffer     []byte
	stashed    int // the size of all stashes
	// spare has the memory of stashes that were read. lent is the stash that batches has returned last.
	spare delivery.Buffers
	lent  []byte
	// failed is told why a stream cannot be read.
	failed func(*stream, error)

	watches  map[int32]*watch // by broker
	woken    chan *watch
	watching sync.WaitGroup
}

// watch is a long poll of one broker.
type watch struct {
	broker  int32
	streams []*stream
	reads   []kafkaclient.Read
	cancel  context.CancelFunc

	results []*kmsg.FetchResponseTopicPartition
	err     error
}

func (s *stream) leader() kafkaclient.Leader { return s.topic.meta.LeaderOf(s.index) }

func (s *stream) broker() int32 { return s.leader().Broker }

func (s *stream) partitionName() kafkaclient.Partition {
	return kafkaclient.Partition{Topic: s.topic.name, Index: s.index}
}

// unread returns the first offset that is in no batch yet.
func (s *stream) unread() int64 {
	if s.next != nil {
		return s.next.to.offset
	}
	return s.cursor().offset
}

func (s *stream) readAt(offset int64) kafkaclient.Read {
	return kafkaclient.Read{Partition: s.partitionName(), TopicID: s.topic.id, LeaderEpoch: s.leader().Epoch, Offset: offset}
}

// poll finds out which streams have records, and fetches the first of them.
func (src *source) poll(ctx context.Context, streams []*stream) {
	var asking []*stream
	for _, s := range streams {
		if s.end = s.latest; s.stash == nil {
			asking = append(asking, s)
		}
	}
	for _, group := range kafkaclient.GroupBy(asking, (*stream).broker) {
		room := max(min(src.fetchBytes, limits.UplinkRoundBytesMax-src.stashed), 1)
		f := kafkaclient.Fetch{BytesMax: room, PartitionBytesMax: room, Committed: true, Buffer: &src.buffer}
		for _, s := range group {
			f.Reads = append(f.Reads, s.readAt(s.unread()))
		}
		results, err := src.client.Fetch(ctx, group[0].broker(), f)
		for i, s := range group {
			if err != nil {
				src.failed(s, err)
				continue
			}
			src.absorb(s, f.Reads[i].Offset, results[i])
		}
	}
}

func (src *source) absorb(s *stream, offset int64, result *kmsg.FetchResponseTopicPartition) {
	data, err := s.accept(result)
	if err != nil {
		src.failed(s, err)
		return
	}
	s.end = s.latest
	src.keep(s, offset, data)
}

// accept returns the complete batches of a response. It disguises aborted ones as control batches.
func (s *stream) accept(result *kmsg.FetchResponseTopicPartition) ([]byte, error) {
	if result == nil {
		return nil, nil
	}
	if result.ErrorCode != 0 {
		return nil, kerr.ErrorForCode(result.ErrorCode)
	}
	if s.latest = result.LastStableOffset; s.latest < 0 {
		s.latest = result.HighWatermark
	}
	return committed(result.RecordBatches, result.AbortedTransactions)
}

// committed verifies fetched batches, and sets the control bit in those of aborted transactions. So any
// suffix of the result can be read without the list. It modifies both arguments.
func committed(data []byte, aborted []kmsg.FetchResponseTopicPartitionAbortedTransaction) ([]byte, error) {
	const controlByte, controlBit = batch.ChecksumStart + 1, 0x20
	slices.SortFunc(aborted, func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	})
	active, scan := map[int64]bool{}, batch.Scan(data)
	for scan.Next() {
		h, whole := scan.Header(), scan.Bytes()
		if err := batch.VerifyCRC(whole); err != nil {
			if scan.Position() > 0 {
				return data[:scan.Position()], nil
			}
			return nil, fmt.Errorf("batch at offset %d: %w", h.BaseOffset, err)
		}
		for ; len(aborted) > 0 && aborted[0].FirstOffset <= h.LastOffset(); aborted = aborted[1:] {
			active[aborted[0].ProducerID] = true
		}
		switch {
		case h.Attributes.Control():
			if marker, err := batch.ReadMarker(h, whole); err == nil && marker.Type == batch.Abort {
				delete(active, h.ProducerID)
			}
		case h.Attributes.Transactional() && active[h.ProducerID]:
			whole[controlByte] |= controlBit
		}
	}
	if scan.Position() == 0 {
		return nil, scan.Err()
	}
	return data[:scan.Position()], nil
}

// keep copies batches for the next read of the stream, if there is room. A remote source would
// otherwise send them twice.
func (src *source) keep(s *stream, offset int64, data []byte) {
	src.drop(s)
	if len(data) > 0 && src.stashed+len(data) <= limits.UplinkRoundBytesMax {
		s.stash, s.stashFrom = append(src.spare.Get(len(data)), data...), offset
		src.stashed += len(data)
	}
}

func (src *source) drop(s *stream) {
	src.stashed -= len(s.stash)
	s.stash = nil
}

// forget discards everything that was read ahead.
func (src *source) forget(s *stream) {
	src.drop(s)
	s.next, s.watch = nil, nil
}

// batches returns batches from the one that has the offset. They are valid until the next call, or
// the next fetch.
func (src *source) batches(ctx context.Context, s *stream, offset int64) ([]byte, error) {
	src.spare.Put(src.lent)
	src.lent = s.stash
	if src.drop(s); src.lent != nil && s.stashFrom == offset {
		return src.lent, nil
	}
	results, err := src.client.Fetch(ctx, s.broker(), kafkaclient.Fetch{
		Reads: []kafkaclient.Read{s.readAt(offset)}, BytesMax: src.fetchBytes, PartitionBytesMax: src.fetchBytes, Committed: true, Buffer: &src.buffer,
	})
	if err != nil {
		return nil, err
	}
	return s.accept(results[0])
}

// startWatches makes sure that a long poll covers each of the streams. A poll stays open across rounds,
// because ending it early closes its connection. The result is false if there are too many brokers.
func (src *source) startWatches(ctx context.Context, streams []*stream) (covered bool) {
	covered = true
	for _, group := range kafkaclient.GroupBy(streams, (*stream).broker) {
		old := src.watches[group[0].broker()]
		if old != nil && !slices.ContainsFunc(group, func(s *stream) bool { return s.watch != old }) {
			continue
		}
		if old != nil {
			old.cancel()
		} else if len(src.watches) >= watchesMax {
			covered = false
			continue
		}
		watching, cancel := context.WithCancel(ctx)
		w := &watch{broker: group[0].broker(), streams: group, cancel: cancel}
		for _, s := range group {
			w.reads, s.watch = append(w.reads, s.readAt(s.unread())), w
		}
		src.watches[w.broker] = w
		src.env.Go(&src.watching, func() {
			defer cancel()
			w.results, w.err = src.client.Fetch(watching, w.broker, kafkaclient.Fetch{
				Reads: w.reads, BytesMax: watchBytes, PartitionBytesMax: watchBytes, Wait: watchTime, Committed: true, ResponseBytesMax: watchResponseBytesMax,
			})
			select {
			case src.woken <- w:
			case <-watching.Done():
			}
		})
	}
	return covered
}

// finishWatch takes the results of a long poll, and reports whether it has ended before its time.
func (src *source) finishWatch(w *watch) (early bool) {
	if src.watches[w.broker] != w {
		return false
	}
	delete(src.watches, w.broker)
	for i, s := range w.streams {
		current := s.watch == w && s.topic.meta != nil && w.reads[i] == s.readAt(s.unread()) && s.stash == nil
		switch {
		case errors.Is(w.err, kafkaclient.ErrUnreadable): // the next poll takes a larger response, or reports this
			early = true
		case w.err != nil:
			if current && !errors.Is(w.err, context.Canceled) {
				src.failed(s, w.err)
			}
		case w.results[i] != nil:
			early = early || len(w.results[i].RecordBatches) > 0
			if current {
				s.err, s.failures = nil, 0
				src.absorb(s, w.reads[i].Offset, w.results[i])
			}
		}
	}
	w.results, w.reads, w.streams = nil, nil, nil
	return early
}

func (src *source) stopWatches() {
	for _, w := range src.watches {
		w.cancel()
	}
	clear(src.watches)
	src.watching.Wait()
}
