package seglog

import (
	"sync/atomic"

	"cairn/engine/broker/batch"
)

// transformProducers recognizes the batches of transforms, on leaders and followers alike. A transform
// writes its output and its state at the same time, and later their markers. These appends reach a node
// a few milliseconds apart, so the first one should wait for its companions (journal.Pacer).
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

// recognize reports whether the first of the batches is from a transform.
func (p *transformProducers) recognize(topic string, batches []byte) bool {
	h, err := batch.Parse(batches)
	if err != nil || !h.Attributes.Transactional() || h.ProducerID < 0 {
		return false
	}
	slot := &p.ids[h.ProducerID%int64(len(p.ids))]
	if isState := p.isState.Load(); isState != nil && (*isState)(topic) {
		slot.Store(h.ProducerID + 1)
	}
	return slot.Load() == h.ProducerID+1
}
