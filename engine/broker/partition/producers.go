package partition

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"cairn/engine/broker/batch"
)

// Errors of the rules for producers. The server maps them to Kafka's codes of the same names.
var (
	// ErrOutOfOrderSequence means that the batch does not follow the producer's last one (KIP-98).
	ErrOutOfOrderSequence = errors.New("out of order sequence number")
	// ErrInvalidProducerEpoch means that a newer incarnation of the producer has written here.
	ErrInvalidProducerEpoch = errors.New("invalid producer epoch")
	// ErrInvalidTxnState means that a plain batch came amid the producer's transaction.
	ErrInvalidTxnState = errors.New("invalid transaction state")
	// ErrCoordinatorFenced means that a transaction marker came from a coordinator that has been
	// replaced.
	ErrCoordinatorFenced = errors.New("transaction coordinator fenced")
)

// retainedBatches is how many of a producer's last batches are remembered, so that a retry of any
// of them is known (ProducerStateEntry.NUM_BATCHES_TO_RETAIN). Producers may have five requests in
// flight.
const retainedBatches = 5

// noOffset means that there is no such offset.
const noOffset = int64(-1)

// Batch is what is remembered of an appended batch.
type Batch struct {
	LastSequence int32
	LastOffset   int64
	OffsetDelta  int32 // last offset minus base offset
	Timestamp    int64 // max timestamp, milliseconds
}

// BaseOffset is the offset of the batch's first record.
func (b Batch) BaseOffset() int64 { return b.LastOffset - int64(b.OffsetDelta) }

// FirstSequence is the sequence of the batch's first record.
func (b Batch) FirstSequence() int32 { return subtractSequence(b.LastSequence, b.OffsetDelta) }

// subtractSequence moves a sequence back by n and wraps below 0
// (DefaultRecordBatch.decrementSequence).
func subtractSequence(sequence, n int32) int32 {
	if sequence < n {
		return math.MaxInt32 - (n - sequence) + 1
	}
	return sequence - n
}

// Producer is what a partition knows of one producer id.
type Producer struct {
	ID               int64
	Epoch            int16
	reused           bool  // it has written more than one batch
	CoordinatorEpoch int32 // of the last transaction marker, -1 before any
	LastTimestamp    int64 // milliseconds; of the last batch or marker
	TxnFirstOffset   int64 // of the open transaction, -1 when there is none
	batches          [retainedBatches]Batch
	count            int // how many of batches are set, the oldest first
	// heard is when this box last heard of it, by the monotonic clock, and decides expiry; 0 where
	// it was read from disk since. The producer's clock may be wrong, and ours may have been set: a
	// retry must be known all the same.
	heard time.Duration
}

// Batches are the remembered batches, the oldest first. The slice is borrowed until the producer
// changes.
func (p *Producer) Batches() []Batch { return p.batches[:p.count] }

// LastSequence is the sequence of the producer's last record here, or -1.
func (p *Producer) LastSequence() int32 {
	if p.count == 0 {
		return batch.NoSequence
	}
	return p.batches[p.count-1].LastSequence
}

// LastOffset is the offset of the producer's last record here, or -1.
func (p *Producer) LastOffset() int64 {
	if p.count == 0 {
		return noOffset
	}
	return p.batches[p.count-1].LastOffset
}

func (p *Producer) add(b Batch) {
	if p.count == retainedBatches {
		copy(p.batches[:], p.batches[1:])
		p.count--
	}
	p.batches[p.count] = b
	p.count++
}

// find finds a remembered batch, the latest where there are two: a snapshot that a released build wrote
// may have that (see Appended).
func (p *Producer) find(h *batch.Header) (Batch, bool) {
	if h.ProducerEpoch != p.Epoch {
		return Batch{}, false
	}
	for _, b := range slices.Backward(p.Batches()) {
		if b.FirstSequence() == h.BaseSequence && b.LastSequence == h.LastSequence() {
			return b, true
		}
	}
	return Batch{}, false
}

// Producers are the producers of one partition. The zero value is empty and ready.
type Producers struct {
	// A producer is in single while it is packable, and in byID otherwise.
	byID   map[int64]*Producer
	single packedTable
	replay replay
	bound  Bound // may be nil
	// refused are first batches that will come again, by producer, and refusals counts them; see
	// Refused.
	refused  map[int64]refused
	refusals uint64
	// open are the transactions that have no marker yet, by first offset, ascending.
	open []openTxn
	// undecided are transactions whose marker is in the log but not below the high watermark:
	// readers of committed data must not pass them yet.
	undecided []completedTxn
	// verifying are transactions whose coordinator is asked about this partition, by producer, and
	// verified counts them.
	verifying map[int64]verification
	verified  uint64
}

type openTxn struct {
	producer    int64
	firstOffset int64
}

type completedTxn struct {
	firstOffset, markerOffset int64
}

// Aborted is a transaction that ended with an abort marker: an entry of the transaction index.
type Aborted struct {
	ProducerID       int64
	FirstOffset      int64
	LastOffset       int64 // of the marker
	LastStableOffset int64 // after the abort
}

// Forget forgets what the log tells anew.
func (s *Producers) Forget() {
	*s = Producers{refused: s.refused, refusals: s.refusals, verified: s.verified, bound: s.bound}
}

// Len is the number of producers that are remembered.
func (s *Producers) Len() int { return len(s.byID) + s.single.len }

// Get is the producer of that id, nil when unknown. It is borrowed until the next change.
func (s *Producers) Get(id int64) *Producer {
	if p := s.byID[id]; p != nil {
		return p
	}
	if e := s.single.get(id); e != nil {
		return e.unpack(new(Producer))
	}
	return nil
}

// All calls f for every producer in the order of their ids. The producer is borrowed until f
// returns.
func (s *Producers) All(f func(*Producer)) {
	ids := slices.Sorted(maps.Keys(s.byID))
	var unpacked Producer
	for e := range s.single.all() {
		for ; len(ids) > 0 && ids[0] < e.id; ids = ids[1:] {
			f(s.byID[ids[0]])
		}
		f(e.unpack(&unpacked))
	}
	for _, id := range ids {
		f(s.byID[id])
	}
}

// Check decides on a batch that a client wants to append. A batch without producer id always
// passes. A batch that is one of the remembered ones is a retry: it is returned with true, and must
// be answered with its first offset and not appended. Otherwise the errors of this room say why not
// (ProducerAppendInfo.maybeValidateDataBatch). Unknown producers may begin at any sequence: their
// earlier state may have expired.
func (s *Producers) Check(h *batch.Header) (Batch, bool, error) {
	if !h.HasProducerID() {
		return Batch{}, false, nil
	}
	p := s.Get(h.ProducerID)
	if p == nil {
		return Batch{}, false, s.checkFirst(h)
	}
	if b, ok := p.find(h); ok {
		return b, true, nil
	}
	if err := s.CheckEpoch(h); err != nil {
		return Batch{}, false, err
	}
	switch {
	case h.ProducerEpoch > p.Epoch:
		if h.BaseSequence != 0 {
			return Batch{}, false, fmt.Errorf("%w: producer %d begins epoch %d with sequence %d instead of 0", ErrOutOfOrderSequence, p.ID, h.ProducerEpoch, h.BaseSequence)
		}
	case p.count > 0 && h.BaseSequence != batch.AddSequence(p.LastSequence(), 1):
		return Batch{}, false, fmt.Errorf("%w: producer %d sends sequence %d after %d", ErrOutOfOrderSequence, p.ID, h.BaseSequence, p.LastSequence())
	}
	if p.TxnFirstOffset != noOffset && !h.Attributes.Transactional() {
		return Batch{}, false, fmt.Errorf("%w: producer %d has an open transaction from offset %d", ErrInvalidTxnState, p.ID, p.TxnFirstOffset)
	}
	return Batch{}, false, nil
}

// CheckEpoch decides on a batch that a coordinator of this broker appends for a producer. Its sequence
// says nothing: all offsets that one transaction commits come with sequence 0 (ProducerAppendInfo.
// maybeValidateDataBatch, CoordinatorRuntime).
func (s *Producers) CheckEpoch(h *batch.Header) error {
	if p := s.Get(h.ProducerID); p != nil && h.ProducerEpoch < p.Epoch {
		return fmt.Errorf("%w: producer %d has epoch %d here, the batch %d", ErrInvalidProducerEpoch, p.ID, p.Epoch, h.ProducerEpoch)
	}
	return nil
}

// refused is the first batch of an unknown producer that was not taken.
type refused struct {
	epoch    int16
	sequence int32
	number   uint64 // see Producers.refusals
	at       time.Duration
}

// precedes reports whether the refused batch must come before another of its producer. Nothing
// precedes sequence 0: its own refusal may have been dropped before a later batch was refused.
func (r refused) precedes(h *batch.Header) bool {
	return r.epoch == h.ProducerEpoch && r.sequence != h.BaseSequence && h.BaseSequence != 0
}

const (
	// refusedMax is how many are remembered, and refusedFor how long: producers give a batch up after
	// two minutes (delivery.timeout.ms), and begin a new epoch then.
	refusedMax = 1000
	refusedFor = 5 * time.Minute
	// refusedMin replaces refusedMax while the node remembers many refusals.
	refusedMin = 32
)

// Refused notes that a batch was not taken for now, as while too few replicas are in sync. The
// producer sends it again, and those behind it may be on their way already. Where the producer is
// known its sequences keep the order. One that is not may begin anywhere, so that a later batch would
// take the place of this one, which could then never come in. (Kafka's brokers let that happen.)
func (s *Producers) Refused(h *batch.Header, now time.Duration) {
	if !h.HasProducerID() || s.Known(h.ProducerID) {
		return
	}
	if r, ok := s.refused[h.ProducerID]; ok && r.precedes(h) && now-r.at < refusedFor {
		return // it is behind that one
	}
	if n := len(s.refused); n >= refusedMax || n >= refusedMin && s.bound != nil && s.bound.ManyRefusals() {
		s.dropOlderRefusals()
	}
	if s.refused == nil {
		s.refused = map[int64]refused{}
	}
	s.refusals++
	s.refused[h.ProducerID] = refused{h.ProducerEpoch, h.BaseSequence, s.refusals, now}
}

func (s *Producers) exhausted() bool { return s.bound != nil && s.bound.Exhausted() }

// dropOlderRefusals keeps the newer half. The batches in flight behind a refused one arrive right
// after it, so the newest refusals are the ones that matter.
func (s *Producers) dropOlderRefusals() {
	keep := uint64(len(s.refused) / 2)
	s.refused = without(s.refused, func(r refused) bool { return s.refusals-r.number >= keep })
}

// checkFirst decides on the first batch of a producer.
func (s *Producers) checkFirst(h *batch.Header) error {
	if r, ok := s.refused[h.ProducerID]; ok && r.precedes(h) {
		return fmt.Errorf("%w: producer %d sends sequence %d, and %d is to come again", ErrOutOfOrderSequence, h.ProducerID, h.BaseSequence, r.sequence)
	}
	return nil
}

// Appended notes a data batch that is in the log and whose age is unknown: found at recovery, or
// fetched by a follower that is catching up.
func (s *Producers) Appended(h *batch.Header) { s.AppendedAt(h, 0) }

// AppendedAt is Appended for a batch that came just now, by the monotonic clock.
func (s *Producers) AppendedAt(h *batch.Header, now time.Duration) {
	if !h.HasProducerID() || h.Attributes.Control() {
		return
	}
	delete(s.refused, h.ProducerID)
	delete(s.verifying, h.ProducerID)
	p, known := s.take(h.ProducerID, h.ProducerEpoch, now)
	defer s.put(p)
	p.reused = p.reused || known
	if h.BaseSequence >= 0 {
		// A leader that knew nothing of the producer, because its records were deleted, has taken a retry
		// for new. What the producer sent behind it comes again too.
		if p.count > 0 && subtractSequence(p.LastSequence(), h.BaseSequence) < math.MaxInt32/2 {
			p.count = 0
		}
		p.add(Batch{LastSequence: h.LastSequence(), LastOffset: h.LastOffset(), OffsetDelta: h.LastOffsetDelta, Timestamp: h.MaxTimestamp})
	}
	p.LastTimestamp = h.MaxTimestamp
	if h.Attributes.Transactional() && p.TxnFirstOffset == noOffset {
		p.TxnFirstOffset = h.BaseOffset
		s.open = append(s.open, openTxn{p.ID, h.BaseOffset})
	}
}

// Heard restarts the idle time of a known producer, as after a retry.
func (s *Producers) Heard(id int64, now time.Duration) {
	if known := s.Get(id); known != nil {
		p, _ := s.take(id, known.Epoch, now)
		s.put(p)
	}
}

// take returns a producer for a change, created or moved to the epoch where needed. heard is zero
// during replay. The caller must pass the producer to put afterwards.
func (s *Producers) take(id int64, epoch int16, heard time.Duration) (p *Producer, known bool) {
	bytes := int64(producerBytes)
	if p = s.byID[id]; p == nil {
		p, bytes = s.Get(id), packedBytes
		s.single.remove(id)
	}
	if known = p != nil; !known {
		s.boundReplay()
		p = &Producer{ID: id, Epoch: epoch, CoordinatorEpoch: -1, TxnFirstOffset: noOffset}
	} else if p.heard == 0 {
		s.replay.bytes -= bytes
	}
	if p.heard = heard; p.Epoch != epoch {
		p.Epoch, p.count = epoch, 0
	}
	return p, known
}

// put stores a producer in the form that fits it.
func (s *Producers) put(p *Producer) {
	bytes := int64(producerBytes)
	if p.packable() {
		bytes = packedBytes
		delete(s.byID, p.ID)
		s.single.insert(p.pack())
	} else {
		if s.byID == nil {
			s.byID = map[int64]*Producer{}
		}
		s.byID[p.ID] = p
	}
	if p.heard == 0 {
		s.replay.bytes += bytes
		s.replay.undated = true
	}
}

// CheckMarker decides on a transaction marker that a coordinator wants to append.
//
// bumps says that epochs rise with each transaction. A marker's is then higher than that of the records,
// or equal where nothing is open: it comes once more. An equal one amid a transaction is late, and that
// of the transaction before. Epoch 32767 is the last there is (ProducerAppendInfo.checkProducerEpoch).
func (s *Producers) CheckMarker(h *batch.Header, coordinatorEpoch int32, bumps bool) error {
	p := s.Get(h.ProducerID)
	switch {
	case p == nil:
	case bumps && h.ProducerEpoch == p.Epoch && p.TxnFirstOffset != noOffset && p.Epoch != math.MaxInt16:
		return fmt.Errorf("%w: producer %d has begun another transaction in epoch %d", ErrInvalidProducerEpoch, p.ID, p.Epoch)
	case h.ProducerEpoch < p.Epoch:
		return fmt.Errorf("%w: producer %d has epoch %d here, the marker %d", ErrInvalidProducerEpoch, p.ID, p.Epoch, h.ProducerEpoch)
	case coordinatorEpoch < p.CoordinatorEpoch:
		return fmt.Errorf("%w: epoch %d, the last marker had %d", ErrCoordinatorFenced, coordinatorEpoch, p.CoordinatorEpoch)
	}
	return nil
}

// Marked notes a transaction marker that is in the log, and returns the entry for the transaction
// index when the marker aborted records.
func (s *Producers) Marked(h *batch.Header, commit bool, coordinatorEpoch int32) (Aborted, bool) {
	return s.MarkedAt(h, commit, coordinatorEpoch, 0)
}

// MarkedAt is Marked for a marker that came just now, by the monotonic clock.
func (s *Producers) MarkedAt(h *batch.Header, commit bool, coordinatorEpoch int32, now time.Duration) (Aborted, bool) {
	p, _ := s.take(h.ProducerID, h.ProducerEpoch, now)
	defer s.put(p)
	p.CoordinatorEpoch, p.LastTimestamp = coordinatorEpoch, h.MaxTimestamp
	s.marked(h.ProducerID, h.ProducerEpoch)
	first := p.TxnFirstOffset
	if first == noOffset {
		return Aborted{}, false
	}
	p.TxnFirstOffset = noOffset
	s.open = slices.DeleteFunc(s.open, func(t openTxn) bool { return t.producer == p.ID })
	s.undecided = append(s.undecided, completedTxn{first, h.LastOffset()})
	if commit {
		return Aborted{}, false
	}
	stable := h.LastOffset() + 1
	if len(s.open) > 0 {
		stable = s.open[0].firstOffset
	}
	return Aborted{ProducerID: p.ID, FirstOffset: first, LastOffset: h.LastOffset(), LastStableOffset: stable}, true
}

// FirstUnstable is the first offset that may yet turn out aborted, or -1: readers of committed data
// stop before it.
func (s *Producers) FirstUnstable() int64 {
	first := noOffset
	if len(s.open) > 0 {
		first = s.open[0].firstOffset
	}
	for _, t := range s.undecided {
		if first == noOffset || t.firstOffset < first {
			first = t.firstOffset
		}
	}
	return first
}

// Late reports whether a transaction is open whose producer has written nothing here for that long.
// now is the monotonic clock.
func (s *Producers) Late(now, after time.Duration) bool {
	return slices.ContainsFunc(s.open, func(t openTxn) bool {
		p := s.byID[t.producer]
		return p != nil && s.idle(p.heard, now) > after
	})
}

// PassedHighWatermark forgets the completed transactions whose marker lies below the high
// watermark.
func (s *Producers) PassedHighWatermark(highWatermark int64) {
	if len(s.undecided) > 0 {
		s.undecided = slices.DeleteFunc(s.undecided, func(t completedTxn) bool { return t.markerOffset < highWatermark })
	}
}

// StartMoved forgets the transactions that lie wholly before the log's new start, as after
// DeleteRecords. Producers stay until they expire: their sequences go on.
func (s *Producers) StartMoved(start int64) {
	s.undecided = slices.DeleteFunc(s.undecided, func(t completedTxn) bool { return t.markerOffset < start })
}
