package seglog

import (
	"sync/atomic"

	"cairn/engine/kafka/batch"
)

// transformProducers recognizes the batches of transforms, on leaders and followers alike. A transform
// writes its output and its state at the same time, and later their markers. With a target life, all
// transforms do so together. These appends reach a node a few milliseconds apart, so the first one
// should wait for its companions (journal.Pacer).
type transformProducers struct {
	isState atomic.Pointer[func(topic string) bool]
	// ids holds the producer IDs that were seen in state topics, plus 1. A collision only costs a commit.
	ids [61]atomic.Int64
}

// SetStateTopics tells the journal which topics hold the state of transforms. The small appends of their
// transactional producers then wait up to 10 ms for each other. isState must not block.
func (j *Journal) SetStateTopics(isState func(topic string) bool) {
	j.transforms.isState.Store(&isState)
}

// recognize reports whether the first of the batches for a log is from a transform, or about one.
func (p *transformProducers) recognize(l *Log, batches []byte) bool {
	h, err := batch.Parse(batches)
	isState := p.isState.Load()
	switch {
	case err != nil || isState == nil:
		return false
	case l.cfg.TransactionState:
		return onlyAbout(h, batches, *isState)
	case !h.Attributes.Transactional() || h.ProducerID < 0:
		return false
	}
	slot := &p.ids[h.ProducerID%int64(len(p.ids))]
	if (*isState)(l.tp.Topic) {
		slot.Store(h.ProducerID + 1)
	}
	return slot.Load() == h.ProducerID+1
}

// onlyAbout reports whether all transactional ids in a batch of __transaction_state name a state topic.
// The coordinator does not compress its batches, and a key has a version and a length before the id.
func onlyAbout(h batch.Header, b []byte, isState func(string) bool) bool {
	const idAt = 4
	only := true
	err := batch.Walk(&h, b[batch.HeaderSize:h.Size()], func(r *batch.Record) error {
		only = only && len(r.Key) > idAt && isState(string(r.Key[idAt:]))
		return nil
	})
	return only && err == nil
}
