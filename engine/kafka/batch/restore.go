package batch

// ClearProducer turns the complete batch b into one from a producer that is neither idempotent nor
// transactional, and recomputes the CRC. It updates the batch's header h to match. A full backup
// uses it for committed records, so that restored logs need no producer or transaction state.
func ClearProducer(b []byte, h *Header) {
	h.ProducerID, h.ProducerEpoch, h.BaseSequence = NoProducerID, NoProducerEpoch, NoSequence
	h.Attributes &^= transactionalBit
	h.put(b)
}

// Extend makes the complete batch b cover more offsets without adding records, as if compaction had
// removed records from its end. It recomputes the CRC, and updates the batch's header h to match.
// The caller must ensure that the last offset delta does not overflow.
func Extend(b []byte, h *Header, offsets int32) {
	h.LastOffsetDelta += offsets
	h.put(b)
}
