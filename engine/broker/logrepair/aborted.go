package logrepair

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"

	"cairn/engine/broker/partition"
	"cairn/engine/kafka/batch"
	"cairn/engine/storage/seglog"
)

// openTxn is a transaction that has records in the log and no marker yet.
type openTxn struct {
	producer, first int64
	epoch           int16
}

// openTxns tracks the open transactions of a log while its batches are read in order. Unlike
// partition.Producers, it uses no memory for producers without an open transaction.
type openTxns struct{ byProducer map[int64]openTxn }

func newOpenTxns() *openTxns { return &openTxns{map[int64]openTxn{}} }

// list returns the open transactions, oldest first.
func (o *openTxns) list() []openTxn {
	return slices.SortedFunc(maps.Values(o.byProducer), func(a, b openTxn) int { return cmp.Compare(a.first, b.first) })
}

// observe updates the open transactions with the next batch. The second argument holds the batch's
// bytes, and is needed only for control batches. If the batch aborts a transaction, observe returns
// the entry for the transaction index.
func (o *openTxns) observe(h *batch.Header, whole []byte) (row seglog.AbortedTxn, aborted bool) {
	t, open := o.byProducer[h.ProducerID]
	if !h.Attributes.Control() {
		if h.Attributes.Transactional() && !open {
			o.byProducer[h.ProducerID] = openTxn{h.ProducerID, h.BaseOffset, h.ProducerEpoch}
		}
		return row, false
	}
	marker, err := batch.ReadMarker(h, whole)
	if h.Count > 0 && (err != nil || marker.Type != batch.Abort && marker.Type != batch.Commit) {
		return row, false
	}
	delete(o.byProducer, h.ProducerID)
	if !open || h.Count == 0 || marker.Type != batch.Abort {
		return row, false
	}
	row = seglog.AbortedTxn{ProducerID: t.producer, FirstOffset: t.first, LastOffset: h.LastOffset(), LastStableOffset: h.NextOffset()}
	for _, other := range o.byProducer {
		row.LastStableOffset = min(row.LastStableOffset, other.first)
	}
	return row, true
}

// observePiece calls observe for a verified batch that is stored in a file.
func (o *openTxns) observePiece(p seglog.Piece, file io.ReaderAt) (row seglog.AbortedTxn, aborted bool, err error) {
	var whole []byte
	if p.Header.Attributes.Control() && p.Size <= restoreBytesMax {
		whole = make([]byte, p.Size)
		if _, err := file.ReadAt(whole, p.Position); err != nil {
			return row, false, fmt.Errorf("read the control batch at offset %d: %w", p.From, err)
		}
	}
	row, aborted = o.observe(&p.Header, whole)
	return row, aborted, nil
}

// openBefore returns the transactions that are open at the start of segment i. It loads the nearest
// earlier producer snapshot and replays the segments from there.
func (r *repair) openBefore(i int) (*openTxns, error) {
	open, segments, from := newOpenTxns(), r.salvage.Segments(), i
	for ; from >= 0; from-- {
		var producers partition.Producers
		if producers.UnmarshalSnapshot(r.salvage.Snapshot(segments[from].Base)) != nil {
			continue
		}
		producers.All(func(p *partition.Producer) {
			if p.TxnFirstOffset >= 0 {
				open.byProducer[p.ID] = openTxn{p.ID, p.TxnFirstOffset, p.Epoch}
			}
		})
		break
	}
	for from = max(from, 0); from < i; from++ {
		if err := walkAborted(r.salvage, from, open, r.Stop, func(seglog.AbortedTxn) error { return nil }); err != nil {
			return nil, err
		}
	}
	return open, nil
}

// walkAborted reads segment i and calls add for each transaction that is aborted in it. It returns
// ErrCorrupt if the segment is damaged.
func walkAborted(s *seglog.Salvage, i int, open *openTxns, stop <-chan struct{}, add func(seglog.AbortedTxn) error) error {
	return s.Survey(i, func(p seglog.Piece, file io.ReaderAt) error {
		if p.Torn {
			return nil
		}
		if p.Damage != nil {
			return &seglog.CorruptionError{File: s.File(i), Position: p.Position, Err: p.Damage}
		}
		row, aborted, err := open.observePiece(p, file)
		if aborted {
			err = add(row)
		}
		return cmp.Or(err, stopped(stop))
	})
}

// RebuildAborted rebuilds all transaction indexes of a closed log from its batches. It reads the
// whole log. The errors are those of Repair.
func RebuildAborted(dir *seglog.Dir, tp seglog.TopicPartition, cfg seglog.Config, stop <-chan struct{}) error {
	s, err := dir.Integrity.Salvage(tp, cfg)
	if err != nil {
		return err
	}
	defer s.Close()
	open := newOpenTxns()
	err = s.RewriteAborted(func(i int, add func(seglog.AbortedTxn) error) error { return walkAborted(s, i, open, stop, add) })
	if err != nil {
		return fmt.Errorf("rebuild the transaction indexes of %v: %w", tp, err)
	}
	return nil
}
