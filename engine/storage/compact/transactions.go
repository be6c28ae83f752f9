package compact

import (
	"cairn/engine/kafka/batch"
	"cairn/engine/storage/seglog"
)

// abortWindow is the number of offsets for which aborted transactions are loaded at a time. It
// bounds memory to one transaction index entry per offset, plus one per transaction still open at
// the end of the window.
const abortWindow = 4096

// transactions tracks a log's transactions while its batches are scanned in order
// (CleanedTransactionMetadata). It determines which records were aborted, and which markers have no
// records left.
type transactions struct {
	view seglog.View
	// window holds the aborted transactions that overlap the offset range loaded last, by producer
	// id, in log order.
	window    map[int64][]seglog.AbortedTxn
	windowEnd int64

	// aborting holds each producer's current transaction, if it was aborted and still has batches.
	aborting  map[int64]seglog.AbortedTxn
	committed map[int64]bool // producers whose current transaction was not aborted and still has batches
	// row is the transaction index entry to write for the marker just read. It is nil unless the
	// marker aborts a transaction that still has batches.
	row *seglog.AbortedTxn
}

func newTransactions(v seglog.View) *transactions {
	return &transactions{
		view: v, window: map[int64][]seglog.AbortedTxn{}, aborting: map[int64]seglog.AbortedTxn{}, committed: map[int64]bool{},
	}
}

// load loads the aborted transactions for the next range of offsets, if the batch is beyond the
// current range. It must be called for each batch before t.data.
func (t *transactions) load(h *batch.Header) error {
	if !h.Attributes.Transactional() || h.Attributes.Control() || h.LastOffset() < t.windowEnd {
		return nil
	}
	clear(t.window)
	t.windowEnd = h.LastOffset() + abortWindow
	return t.view.EachAborted(h.LastOffset(), t.windowEnd, func(a seglog.AbortedTxn) bool {
		t.window[a.ProducerID] = append(t.window[a.ProducerID], a)
		return true
	})
}

// data is called for each data batch, and reports whether the batch's transaction was aborted.
func (t *transactions) data(h *batch.Header) bool {
	if !h.Attributes.Transactional() {
		return false
	}
	rows := t.window[h.ProducerID]
	for len(rows) > 0 && rows[0].LastOffset < h.BaseOffset {
		rows = rows[1:]
		t.window[h.ProducerID] = rows
	}
	if len(rows) > 0 && rows[0].FirstOffset <= h.LastOffset() {
		t.aborting[h.ProducerID] = rows[0]
		return true
	}
	t.committed[h.ProducerID] = true
	return false
}

// control is called for each control batch, with its header and all its bytes. It reports whether
// the batch is a marker whose transaction has no records left, so that the marker can eventually be
// removed. Other control batches are kept forever.
func (t *transactions) control(h *batch.Header, whole []byte) bool {
	t.row = nil
	if h.Count == 0 {
		return true // an earlier pass removed its record
	}
	m, err := batch.ReadMarker(h, whole)
	if err != nil {
		return false
	}
	switch m.Type {
	case batch.Abort:
		a, had := t.aborting[h.ProducerID]
		delete(t.aborting, h.ProducerID)
		if had {
			t.row = &a
		}
		return !had
	case batch.Commit:
		had := t.committed[h.ProducerID]
		delete(t.committed, h.ProducerID)
		return !had
	}
	return false
}
