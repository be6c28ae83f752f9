package compact

import (
	"cairn/engine/broker/batch"
	"cairn/engine/broker/seglog"
)

// abortWindow is for how many offsets the rows of the transaction index are loaded at a time. It
// bounds their memory: one row for each offset, and one for each transaction open at its end.
const abortWindow = 4096

// transactions follows the transactions of a log while its batches are walked in order
// (CleanedTransactionMetadata): which records were aborted, and which markers end nothing any more.
type transactions struct {
	view      seglog.View
	window    map[int64][]seglog.AbortedTxn // by producer, in order: those that overlap the window
	windowEnd int64

	aborting  map[int64]seglog.AbortedTxn // by producer: the open transaction was aborted, and has batches
	committed map[int64]bool              // producers whose open transaction was not aborted, and has batches
	row       *seglog.AbortedTxn          // of the last marker, where its transaction still has batches
}

func newTransactions(v seglog.View) *transactions {
	return &transactions{
		view: v, window: map[int64][]seglog.AbortedTxn{}, aborting: map[int64]seglog.AbortedTxn{}, committed: map[int64]bool{},
	}
}

// load moves the window on, if the batch needs it. It is called for each batch before data is.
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

// data notes a data batch and reports whether it was aborted: its records go.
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

// control notes a control batch and reports whether it ends a transaction of which nothing is left:
// it may go, in time. One that is no marker stays for ever. whole are its bytes.
func (t *transactions) control(h *batch.Header, whole []byte) bool {
	t.row = nil
	if h.Count == 0 {
		return true // its record went before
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
