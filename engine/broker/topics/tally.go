package topics

import (
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"

	"cairn/engine/broker/replica"
	"cairn/engine/kafka/batch"
	"cairn/engine/storage/hold"
	"cairn/engine/storage/seglog"
)

// tally counts the unsent records of one partition that are about to be deleted.
type tally struct {
	tp      seglog.TopicPartition
	key     hold.Partition
	view    *replica.View
	to      int64                   // the records below this offset are deleted
	deleted bool                    // the whole topic is deleted
	anchors bool                    // a hold without a position gets a mark, even if it loses nothing
	live    map[int64]hold.Position // positions that are newer than the stored ones, by hold
	cause   string                  // for the warning
	then    func()                  // performs the deletion; called once, on the Topics goroutine

	marks  []hold.Mark
	losers []string // the names of the holds that lose records
	stored bool     // the marks are in the tree
}

func newTally(p *part, v *replica.View, to int64, cause string, then func()) *tally {
	return &tally{tp: p.tp, key: p.key(), view: v, to: to, cause: cause, then: then}
}

// run computes a mark for each hold that needs one. It reads the log.
func (t *tally) run(table *hold.Table, canceled *atomic.Bool, log *slog.Logger) {
	for h, at := range table.On(t.tp.Topic, t.key) {
		if live, ok := t.live[h.ID]; ok {
			at = live
		}
		from := hold.Anchor(at, table.Marks(h.ID, t.key), t.view.Start, t.to)
		anchor := t.anchors && at.Offset == hold.Unseen
		if from.Offset >= t.to && !t.deleted && !anchor {
			continue
		}
		c := counter{log: t.view.Log, canceled: canceled, mark: from.Skip(min(t.view.Log.FirstOffset(), t.to))}
		err := c.countTo(t.to)
		if errors.Is(err, errCountCanceled) {
			return
		}
		if err != nil {
			log.Warn("cannot count the unsent records that are being deleted", "topic", t.tp.Topic, "partition", t.tp.Partition, "error", err)
		}
		m := c.mark.Skip(t.to)
		m.Hold = h.ID
		m.Inexact = m.Inexact || t.view.LastStable < t.to && !t.deleted // an open transaction may still abort
		if t.deleted {
			m.Deleted = t.tp.Topic
		}
		if m.Records > from.Records {
			t.losers = append(t.losers, h.Name)
		}
		if !m.Unseen || m.Records > 0 || !t.deleted {
			t.marks = append(t.marks, m)
		}
	}
}

var errCountCanceled = errors.New("the node is stopping")

// abortedWindow is the number of offsets whose aborted transactions a counter keeps in memory.
const abortedWindow = 1 << 14

// countOpenBytesMax limits the decompressed size of a batch that a counter has to open.
const countOpenBytesMax = 8 << 20

// counter advances a mark through a log. It counts what a read_committed consumer would receive.
type counter struct {
	log      seglog.View
	canceled *atomic.Bool
	mark     hold.Mark

	aborted      map[int64][]seglog.AbortedTxn // by producer ID, for the offsets below abortedBelow
	abortedBelow int64
}

// countTo advances the mark to an offset. After an error, the mark is where the count stopped.
func (c *counter) countTo(to int64) error {
	if c.mark.Offset >= to {
		return nil
	}
	err := c.log.Scan(c.mark.Offset, to, func(h *batch.Header, _ []byte) error {
		if c.canceled.Load() {
			return errCountCanceled
		}
		from, end := max(h.BaseOffset, c.mark.Offset), min(h.NextOffset(), to)
		n, err := c.records(h, from, end)
		if err == nil {
			c.mark.Offset, c.mark.Records = end, c.mark.Records+n
		}
		return err
	})
	if err == nil {
		c.mark.Offset = to
	}
	return err
}

// records returns the number of committed records of a batch in the offset range [from, to).
func (c *counter) records(h *batch.Header, from, to int64) (int64, error) {
	if h.Attributes.Control() || h.Count == 0 {
		return 0, nil
	}
	if h.Attributes.Transactional() {
		if aborted, err := c.isAborted(h); aborted || err != nil {
			return 0, err
		}
	}
	switch {
	case h.Count == h.LastOffsetDelta+1:
		return to - from, nil
	case from == h.BaseOffset && to == h.NextOffset():
		return int64(h.Count), nil
	}
	return c.recordsAmongGaps(h.BaseOffset, from, to)
}

func (c *counter) isAborted(h *batch.Header) (bool, error) {
	if h.BaseOffset >= c.abortedBelow {
		c.aborted, c.abortedBelow = map[int64][]seglog.AbortedTxn{}, h.BaseOffset+abortedWindow
		err := c.log.EachAborted(h.BaseOffset, c.abortedBelow, func(a seglog.AbortedTxn) bool {
			c.aborted[a.ProducerID] = append(c.aborted[a.ProducerID], a)
			return true
		})
		if err != nil {
			return false, err
		}
	}
	list := c.aborted[h.ProducerID] // in the order of offsets, like the batches
	for len(list) > 0 && list[0].LastOffset < h.BaseOffset {
		list = list[1:]
		c.aborted[h.ProducerID] = list
	}
	return len(list) > 0 && list[0].FirstOffset <= h.BaseOffset, nil
}

// recordsAmongGaps counts the records in a part of a compacted batch, whose header does not say which
// of its offsets are left.
func (c *counter) recordsAmongGaps(base, from, to int64) (n int64, err error) {
	segment := slices.IndexFunc(c.log.Parts(), func(p seglog.Part) bool { return base < p.End })
	if segment < 0 {
		return 0, errors.New("a compacted batch is in the active segment")
	}
	batches, err := c.log.Batches(segment)
	if err != nil {
		return 0, err
	}
	defer batches.Close()
	for {
		h, whole, err := batches.Next()
		if err != nil || h == nil || h.BaseOffset > base {
			return 0, err
		}
		if h.BaseOffset < base {
			continue
		}
		records, err := new(batch.Opener).Records(h, whole, countOpenBytesMax)
		if err != nil {
			return 0, err
		}
		err = batch.Walk(h, records, func(r *batch.Record) error {
			if offset := base + int64(r.OffsetDelta); from <= offset && offset < to {
				n++
			}
			return nil
		})
		return n, err
	}
}
