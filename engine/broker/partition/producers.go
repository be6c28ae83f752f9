package partition

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"cairn/engine/kafka/batch"
)

// Errors from validating a producer's batch. The server maps them to the Kafka error codes of the
// same names.
var (
	// ErrOutOfOrderSequence means that the batch's sequence does not follow the producer's previous
	// batch (KIP-98).
	ErrOutOfOrderSequence = errors.New("out of order sequence number")
	// ErrInvalidProducerEpoch means that the producer has been fenced by a newer producer epoch.
	ErrInvalidProducerEpoch = errors.New("invalid producer epoch")
	// ErrInvalidTxnState means that a batch does not match the producer's transaction state, for
	// example a non-transactional batch during an open transaction.
	ErrInvalidTxnState = errors.New("invalid transaction state")
	// ErrCoordinatorFenced means that a transaction marker came from a coordinator that has been
	// replaced.
	ErrCoordinatorFenced = errors.New("transaction coordinator fenced")
)

// retainedBatches is how many of a producer's latest batches are remembered to detect retries
// (ProducerStateEntry.NUM_BATCHES_TO_RETAIN). A producer may have five requests in flight.
const retainedBatches = 5

// noOffset means that there is no such offset.
const noOffset = int64(-1)

// Batch is the metadata remembered for an appended batch.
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

// Producer is a partition's state for one producer id.
type Producer struct {
	ID               int64
	Epoch            int16
	reused           bool  // it has written more than one batch
	CoordinatorEpoch int32 // from the last transaction marker; -1 if there was none
	LastTimestamp    int64 // timestamp of the last batch or marker, in milliseconds
	TxnFirstOffset   int64 // first offset of the open transaction; -1 if there is none
	batches          [retainedBatches]Batch
	count            int // number of entries used in batches, oldest first
	// lastSeen is the monotonic time of the producer's last activity on this node, or 0 if there
	// was none since its state was loaded from disk. It determines when the producer expires.
	// Wall-clock times are not used, because retries must be detected even if the producer's clock
	// is wrong or the node's clock was changed.
	lastSeen time.Duration
}

// Batches returns the remembered batches, oldest first. The slice is valid until the producer
// changes.
func (p *Producer) Batches() []Batch { return p.batches[:p.count] }

// LastSequence returns the sequence of the producer's last record in this partition, or -1.
func (p *Producer) LastSequence() int32 {
	if p.count == 0 {
		return batch.NoSequence
	}
	return p.batches[p.count-1].LastSequence
}

// LastOffset returns the offset of the producer's last record in this partition, or -1.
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

// find returns the remembered batch that h duplicates. If two batches match, it returns the later;
// snapshots written by older releases can contain such pairs (see AppendedAt).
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

// Producers is the producer state of one partition. The zero value is empty and ready to use.
type Producers struct {
	// A producer with at most one batch and no open transaction is stored in compact form in the
	// table named single. All other producers are in byID.
	byID   map[int64]*Producer
	single packedTable
	replay replay
	bound  Bound // may be nil
	// refused holds, by producer id, the rejected first batches that producers will retry. refusals
	// counts all such rejections. See Producers.Refused.
	refused  map[int64]refused
	refusals uint64
	// open lists the transactions that have no marker yet, sorted by first offset.
	open []openTxn
	// undecided lists the transactions whose marker is in the log but not yet below the high
	// watermark. They still hold back the last stable offset.
	undecided []completedTxn
	// verifying holds the transactions that are being verified with their coordinator, by producer
	// id. verified counts all verifications started.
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
	LastOffset       int64 // offset of the abort marker
	LastStableOffset int64 // last stable offset after the abort
}

// Forget clears all state that can be rebuilt from the log.
func (s *Producers) Forget() {
	*s = Producers{refused: s.refused, refusals: s.refusals, verified: s.verified, bound: s.bound}
}

// Len is the number of producers that are remembered.
func (s *Producers) Len() int { return len(s.byID) + s.single.len }

// Get returns the producer with the given id, or nil. The result is valid until the next change.
func (s *Producers) Get(id int64) *Producer {
	if p := s.byID[id]; p != nil {
		return p
	}
	if e := s.single.get(id); e != nil {
		return e.unpack(new(Producer))
	}
	return nil
}

// All calls f for every producer in order of producer id. The pointer is valid only until f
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

// Check validates a batch that a client wants to append
// (ProducerAppendInfo.maybeValidateDataBatch). A batch without a producer id always passes.
//
// If the batch duplicates a remembered batch, Check returns that batch and true. The caller must
// then respond with the original offset instead of appending. An unknown producer may start at any
// sequence, because its earlier state may have expired.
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
			return Batch{}, false, fmt.Errorf("%w: producer %d started epoch %d with sequence %d instead of 0", ErrOutOfOrderSequence, p.ID, h.ProducerEpoch, h.BaseSequence)
		}
	case p.count > 0 && h.BaseSequence != batch.AddSequence(p.LastSequence(), 1):
		return Batch{}, false, fmt.Errorf("%w: producer %d sent sequence %d after %d", ErrOutOfOrderSequence, p.ID, h.BaseSequence, p.LastSequence())
	}
	if p.TxnFirstOffset != noOffset && !h.Attributes.Transactional() {
		return Batch{}, false, fmt.Errorf("%w: producer %d has an open transaction from offset %d", ErrInvalidTxnState, p.ID, p.TxnFirstOffset)
	}
	return Batch{}, false, nil
}

// CheckEpoch validates a batch that a coordinator on this broker appends on behalf of a producer.
// It checks only the epoch, because all offset commits of a transaction have sequence 0
// (ProducerAppendInfo.maybeValidateDataBatch, CoordinatorRuntime).
func (s *Producers) CheckEpoch(h *batch.Header) error {
	if p := s.Get(h.ProducerID); p != nil && h.ProducerEpoch < p.Epoch {
		return fmt.Errorf("%w: producer %d has current epoch %d, but the batch has epoch %d", ErrInvalidProducerEpoch, p.ID, p.Epoch, h.ProducerEpoch)
	}
	return nil
}

// refused describes the rejected first batch of an unknown producer.
type refused struct {
	epoch    int16
	sequence int32
	number   uint64 // value of Producers.refusals at this rejection; orders the entries by age
	at       time.Duration
}

// precedes reports whether the rejected batch r must be appended before h, another batch of the
// same producer. It is false if h has sequence 0, because such a batch always comes first. That
// case arises if h was rejected too, but that rejection was forgotten before r was recorded.
func (r refused) precedes(h *batch.Header) bool {
	return r.epoch == h.ProducerEpoch && r.sequence != h.BaseSequence && h.BaseSequence != 0
}

const (
	// refusedMax limits how many rejections are remembered, and refusedFor for how long. Producers
	// give up on a batch after two minutes (delivery.timeout.ms) and then start a new epoch.
	refusedMax = 1000
	refusedFor = 5 * time.Minute
	// refusedMin replaces refusedMax as the limit on remembered rejections while they take too much
	// of the node's memory.
	refusedMin = 32
)

// Refused remembers that a batch was rejected with a retriable error, for example because the ISR
// is too small. The producer will retry it, but its later batches may already be in flight.
//
// For a known producer, the sequence check preserves the order. An unknown producer may start at
// any sequence. If the rejection were not remembered, a later batch would be accepted first, and
// the rejected batch could never be appended. (Kafka's brokers allow that to happen.)
func (s *Producers) Refused(h *batch.Header, now time.Duration) {
	if !h.HasProducerID() || s.Known(h.ProducerID) {
		return
	}
	if r, ok := s.refused[h.ProducerID]; ok && r.precedes(h) && now-r.at < refusedFor {
		return // keep the entry for the earlier rejected batch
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

// dropOlderRefusals forgets the older half of the remembered rejections. An entry exists to block
// the batches that were already in flight behind the rejected batch. Those batches arrive soon
// after the rejection, so old entries matter least.
func (s *Producers) dropOlderRefusals() {
	keep := uint64(len(s.refused) / 2)
	s.refused = without(s.refused, func(r refused) bool { return s.refusals-r.number >= keep })
}

// checkFirst validates the first batch of an unknown producer.
func (s *Producers) checkFirst(h *batch.Header) error {
	if r, ok := s.refused[h.ProducerID]; ok && r.precedes(h) {
		return fmt.Errorf("%w: producer %d sent sequence %d before retrying the rejected sequence %d", ErrOutOfOrderSequence, h.ProducerID, h.BaseSequence, r.sequence)
	}
	return nil
}

// Appended updates the producer state with a data batch that is in the log. It is for batches of
// unknown age: those found during recovery, or fetched by a follower that is catching up.
func (s *Producers) Appended(h *batch.Header) { s.AppendedAt(h, 0) }

// AppendedAt is like Appended, and also takes the monotonic time at which the batch arrived.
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
		// If the sequence went backwards, forget the producer's remembered batches. This happens
		// when a leader had lost the producer's state, because the producer's records were deleted,
		// and accepted a retry as a new batch. The producer will resend its later batches too, and
		// they must not be taken for duplicates.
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

// Touch resets the idle time of a known producer, for example when it retries a batch.
func (s *Producers) Touch(id int64, now time.Duration) {
	if known := s.Get(id); known != nil {
		p, _ := s.take(id, known.Epoch, now)
		s.put(p)
	}
}

// take returns a producer's state for modification. It creates the state or moves it to the given
// epoch as needed, and sets its last activity time, which is zero during log replay. The caller
// must store the producer afterwards with Producers.put.
func (s *Producers) take(id int64, epoch int16, lastSeen time.Duration) (p *Producer, known bool) {
	bytes := int64(producerBytes)
	if p = s.byID[id]; p == nil {
		p, bytes = s.Get(id), packedBytes
		s.single.remove(id)
	}
	if known = p != nil; !known {
		s.boundReplay()
		p = &Producer{ID: id, Epoch: epoch, CoordinatorEpoch: -1, TxnFirstOffset: noOffset}
	} else if p.lastSeen == 0 {
		s.replay.bytes -= bytes
	}
	if p.lastSeen = lastSeen; p.Epoch != epoch {
		p.Epoch, p.count = epoch, 0
	}
	return p, known
}

// put stores a producer's state, in the compact form (type packed) if possible.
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
	if p.lastSeen == 0 {
		s.replay.bytes += bytes
		s.replay.undated = true
	}
}

// CheckMarker validates a transaction marker that a coordinator wants to append
// (ProducerAppendInfo.checkProducerEpoch).
//
// The last argument is true if the producer epoch is incremented with each transaction. A marker
// then normally has a higher epoch than its transaction's records. A marker that has the producer's
// current epoch instead is handled as follows:
//
//   - If no transaction is open, the marker is accepted as a retry.
//   - If a transaction is open, the marker belongs to the previous transaction and is rejected. The
//     exception is epoch 32767, which cannot be incremented.
func (s *Producers) CheckMarker(h *batch.Header, coordinatorEpoch int32, bumps bool) error {
	p := s.Get(h.ProducerID)
	switch {
	case p == nil:
	case bumps && h.ProducerEpoch == p.Epoch && p.TxnFirstOffset != noOffset && p.Epoch != math.MaxInt16:
		return fmt.Errorf("%w: producer %d has already started another transaction in epoch %d", ErrInvalidProducerEpoch, p.ID, p.Epoch)
	case h.ProducerEpoch < p.Epoch:
		return fmt.Errorf("%w: producer %d has current epoch %d, but the marker has epoch %d", ErrInvalidProducerEpoch, p.ID, p.Epoch, h.ProducerEpoch)
	case coordinatorEpoch < p.CoordinatorEpoch:
		return fmt.Errorf("%w: coordinator epoch %d is older than epoch %d of the last marker", ErrCoordinatorFenced, coordinatorEpoch, p.CoordinatorEpoch)
	}
	return nil
}

// Marked updates the producer state with a transaction marker that is in the log. If the marker
// aborts a transaction that has records, Marked returns the entry for the transaction index.
func (s *Producers) Marked(h *batch.Header, commit bool, coordinatorEpoch int32) (Aborted, bool) {
	return s.MarkedAt(h, commit, coordinatorEpoch, 0)
}

// MarkedAt is like Marked, and also takes the monotonic time at which the marker arrived.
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

// FirstUnstable returns the first offset that may still be aborted, or -1. read_committed consumers
// must stop before it.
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

// Late reports whether any open transaction's producer has written nothing to this partition for
// longer than the given duration. Times are monotonic.
func (s *Producers) Late(now, after time.Duration) bool {
	return slices.ContainsFunc(s.open, func(t openTxn) bool {
		p := s.byID[t.producer]
		return p != nil && s.idle(p.lastSeen, now) > after
	})
}

// PassedHighWatermark forgets the completed transactions whose marker lies below the high
// watermark.
func (s *Producers) PassedHighWatermark(highWatermark int64) {
	if len(s.undecided) > 0 {
		s.undecided = slices.DeleteFunc(s.undecided, func(t completedTxn) bool { return t.markerOffset < highWatermark })
	}
}

// StartMoved forgets the transactions that lie entirely below the new log start offset, as after
// DeleteRecords. Producers are kept until they expire, because their sequences continue.
func (s *Producers) StartMoved(start int64) {
	s.undecided = slices.DeleteFunc(s.undecided, func(t completedTxn) bool { return t.markerOffset < start })
}
