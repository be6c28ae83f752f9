package coordinator

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"cairn/engine/kafka/batch"

	"github.com/twmb/franz-go/pkg/kerr"
)

// load is one run of replaying a partition's log into a new in-memory state (the shard field), on a
// separate goroutine. Only that goroutine may use the new state until it has reported its result to
// the coordinator's event loop.
type load[Q, A any] struct {
	partition   int32
	incarnation uint64
	log         Log
	epoch       int32
	bytes       int // size of each read
	openMax     int
	began       time.Duration
	stop        atomic.Bool // set by the coordinator to cancel the load

	shard   shard[Q, A]
	end     int64 // the log end offset at the start of the load
	records int
	skipped int   // number of malformed records
	example error // the error of the first malformed record
	err     error
}

// lead starts loading a partition that this node has become the leader of.
func (o *owner[Q, A]) lead(partition int32, log Log, epoch int32) {
	if o.draining {
		return
	}
	p, i := o.find(partition)
	if p == nil {
		p = &part[Q, A]{id: partition, waiting: map[ticket]waiter[Q, A]{}}
		o.parts = append(o.parts, nil)
		copy(o.parts[i+1:], o.parts[i:])
		o.parts[i] = p
	} else if p.epoch == epoch && p.log == log && p.phase != suspended {
		return // this node already leads the partition in this epoch
	}
	o.unload(p)
	o.fail(p, kerr.NotCoordinator)
	p.log, p.epoch, p.failures, p.gone = log, epoch, 0, false
	o.begin(p)
}

// begin starts a load of the partition from its log start offset.
func (o *owner[Q, A]) begin(p *part[Q, A]) {
	o.incarnations++
	p.incarnation, p.phase = o.incarnations, loading
	p.load = &load[Q, A]{
		partition: p.id, incarnation: p.incarnation, log: p.log, epoch: p.epoch, bytes: o.limits.LoadBytes,
		openMax: o.limits.OpenBatchBytesMax, began: o.now.Mono, shard: o.kind.open(p.id, p.epoch, o.now),
	}
	l := p.load
	o.loads.Inc()
	o.runtime.Spawn("load "+o.name, l.run, func() { o.inbox.Post(message[Q, A]{what: msgLoaded, load: l}) })
}

// unload discards a partition's in-memory state. It also changes p.incarnation, the number with
// which loads and appends are tagged, so that the results of those still in flight are ignored.
func (o *owner[Q, A]) unload(p *part[Q, A]) {
	if p.load != nil {
		p.load.stop.Store(true)
		p.load.shard.release()
	}
	if p.shard != nil {
		p.shard.release()
	}
	o.incarnations++
	p.incarnation, p.load, p.shard, p.inFlight = o.incarnations, nil, nil, 0
}

// drop removes a partition from this coordinator, and fails its waiting requests with err.
func (o *owner[Q, A]) drop(partition int32, err *kerr.Error) {
	p, i := o.find(partition)
	if p == nil {
		return
	}
	o.unload(p)
	o.fail(p, err)
	o.parts = append(o.parts[:i], o.parts[i+1:]...)
	o.kind.forget(partition)
}

// errStopped is the result of a canceled load.
var errStopped = errors.New("loading the partition was canceled")

// run reads the partition's log and replays its records into the new in-memory state, l.shard. It
// runs on its own goroutine.
func (l *load[Q, A]) run() {
	v, err := l.log.View(l.epoch)
	if err != nil {
		l.err = err
		return
	}
	l.end = v.End
	var opener batch.Opener
	var buf []byte
	for offset := v.Start; offset < v.End; {
		if l.stop.Load() {
			l.err = errStopped
			return
		}
		if buf, err = l.log.Read(offset, l.bytes, buf); err != nil {
			l.err = fmt.Errorf("read at offset %d: %w", offset, err)
			return
		}
		next, err := l.replay(buf, offset, &opener)
		if err != nil {
			l.err = fmt.Errorf("replay the log at offset %d: %w", next, err)
			return
		}
		if next <= offset {
			if len(buf) == 0 {
				return // compaction has removed all remaining records
			}
			l.err = fmt.Errorf("replay the log at offset %d: %w", offset, batch.ErrTruncated)
			return
		}
		offset = next
	}
}

// replay replays the complete batches in b and returns the next offset. A corrupt batch fails the
// load, because skipping the batch could bring back older values that it had overwritten or
// deleted.
func (l *load[Q, A]) replay(b []byte, offset int64, opener *batch.Opener) (int64, error) {
	s := batch.Scan(b)
	for s.Next() {
		h, whole := s.Header(), s.Bytes()
		if h.NextOffset() <= offset {
			continue
		}
		if err := batch.VerifyCRC(whole); err != nil {
			return offset, err
		}
		if err := l.replayBatch(h, whole, opener); err != nil {
			return offset, err
		}
		offset = h.NextOffset()
	}
	return offset, s.Err()
}

func (l *load[Q, A]) replayBatch(h *batch.Header, whole []byte, opener *batch.Opener) error {
	if h.Attributes.Control() {
		if h.Count == 0 {
			return nil // an empty batch that compaction kept for its producer state
		}
		marker, err := batch.ReadMarker(h, whole)
		if err != nil {
			l.skip(err)
			return nil
		}
		if marker.Type == batch.Commit || marker.Type == batch.Abort {
			l.shard.endTransaction(h.ProducerID, marker.Type == batch.Commit)
		}
		return nil
	}
	producer := int64(-1)
	if h.Attributes.Transactional() {
		producer = h.ProducerID
	}
	records, err := opener.Records(h, whole, l.openMax)
	if err != nil {
		return err
	}
	return batch.Walk(h, records, func(r *batch.Record) error {
		l.records++
		if err := l.shard.replay(h.BaseOffset+int64(r.OffsetDelta), producer, r); err != nil {
			l.skip(err)
		}
		return nil
	})
}

func (l *load[Q, A]) skip(err error) {
	if l.skipped++; l.example == nil {
		l.example = err
	}
}

// loaded handles the completion of a load.
func (o *owner[Q, A]) loaded(l *load[Q, A]) {
	p, _ := o.find(l.partition)
	if p == nil || p.incarnation != l.incarnation {
		return
	}
	if l.err != nil {
		o.suspend(p, l.err, "coordinator cannot load a partition")
		return
	}
	p.phase = catchUp
}

// catchUpPoll is how often the coordinator checks, after loading a partition, whether the high
// watermark has passed the loaded records. Polling is enough, because the high watermark lags only
// briefly.
const catchUpPoll = 5 * time.Millisecond

// tryActivate starts serving a loaded partition once the high watermark has passed all records that
// were loaded. If it served earlier, OffsetFetch could return an offset from an uncommitted record,
// which the next leader might not have.
func (o *owner[Q, A]) tryActivate(p *part[Q, A]) (wake time.Duration) {
	l := p.load
	v, err := p.log.View(p.epoch)
	if err != nil {
		o.suspend(p, err, "coordinator cannot load a partition")
		return p.retryAt
	}
	if v.Committed < l.end {
		return o.now.Mono + catchUpPoll
	}
	p.shard, p.load, p.phase, p.gone = l.shard, nil, active, false
	size := p.shard.loaded(o.now)
	took := o.now.Mono - l.began
	o.loadSeconds.Observe(took.Seconds())
	o.observer.Log.Info("coordinator loaded a partition", append([]any{"of", o.name, "partition", p.id, "epoch", p.epoch, "records", l.records, "took", took}, size...)...)
	if l.skipped > 0 {
		o.observer.Log.Warn("coordinator skipped malformed records while loading a partition",
			"coordinator", o.name, "partition", p.id, "count", l.skipped, "first", l.example)
	}
	return o.settle(p)
}
