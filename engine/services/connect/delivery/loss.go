package delivery

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/kafka/batch"
)

var errUncommitted = errors.New("the last batch is not replicated yet")

// settleWithoutData decides about an examined flight whose batch the source cannot build again. If the
// leader has the batch, planning its records again would repeat them.
func (w *Writer) settleWithoutData(ctx context.Context, f *Flight) {
	if f.verdict != remembered {
		w.sender.Drop(f)
		return
	}
	e := &Evidence{Plan: &f.Plan, End: f.end}
	switch w.sender.target.Query(ctx, QueryLog, []*Evidence{e}); {
	case e.Err != nil:
		f.Stage, f.Err = Uncertain, e.Err
	case e.Log == Absent:
		f.Stage, f.Err = Uncertain, errUncommitted
	case e.Log == Present || w.cfg.OnLoss != nil: // if the search gave up, checkLast finds a later loss
		w.sender.delivered(f, f.end)
	default:
		w.sender.Drop(f)
	}
}

// checkLast reports the acknowledged records that the partition has lost, as in an unclean election.
func (w *Writer) checkLast(ctx context.Context) error {
	if w.cfg.OnLoss == nil || w.state.Last == nil || w.state.Last.Topic != w.cfg.Topic {
		return nil
	}
	lost, err := w.countLost(ctx, w.state.Last)
	for err != nil {
		if err := w.retry(ctx, err); err != nil {
			return err
		}
		if lost, err = w.countLost(ctx, w.state.Last); err == nil {
			w.recovered()
		}
	}
	if lost == 0 {
		return nil
	}
	w.cfg.OnLoss(lost)
	w.state.Last = nil
	return w.save(ctx)
}

// countLost compares sequence numbers, because other producers may have filled the lost offsets.
func (w *Writer) countLost(ctx context.Context, last *Plan) (int64, error) {
	t, err := w.locate(ctx, last.Topic)
	if err != nil || t.ID != last.TopicID {
		return 0, err
	}
	e := w.sender.Verify(ctx, []*Plan{last}, func() bool { return true })[0]
	return e.Lost(), e.Err
}

var errPostponed = errors.New("the search of the log is postponed")

// Verify gathers the evidence for Evidence.Lost about delivered batches with distinct destinations.
// For a plan without records, it asks only for the end offset. Searching a log is expensive, so the
// remaining searches fail once maySearch returns false.
func (s *Sender) Verify(ctx context.Context, plans []*Plan, maySearch func() bool) (all []*Evidence) {
	for _, p := range plans {
		all = append(all, &Evidence{Plan: p})
	}
	open := slices.Clone(all)
	failed := map[string]error{} // the target has discarded the metadata of these topics
	query := func(q Query, decided func(*Evidence) bool) {
		open = slices.DeleteFunc(open, decided)
		if len(open) > 0 {
			s.target.Query(ctx, q, open)
		}
		for _, e := range open {
			failed[e.Plan.Topic] = cmp.Or(failed[e.Plan.Topic], e.Err)
		}
		for _, e := range open {
			e.Err = failed[e.Plan.Topic]
		}
	}
	query(QueryEnd, func(*Evidence) bool { return false })
	query(QueryProducer, func(e *Evidence) bool { return e.Err != nil || e.Plan.Count == 0 })
	for _, e := range open {
		switch {
		case e.Err != nil || e.Known || e.short():
		case failed[e.Plan.Topic] != nil || !maySearch():
			e.Err = errPostponed
		default:
			s.target.Query(ctx, QueryLog, []*Evidence{e})
			failed[e.Plan.Topic] = e.Err
		}
	}
	return all
}

// Lost returns how many of the producer's records up to a verified batch the partition has lost. An
// unknown producer has expired, or has lost all its records, so that count is an upper bound.
func (e *Evidence) Lost() int64 {
	switch p := e.Plan; {
	case e.Known:
		return e.behind(batch.AddSequence(p.Sequence, p.Count-1))
	case e.short() || e.Log == Absent:
		return int64(p.Sequence) + int64(p.Count)
	}
	return 0
}

// short reports whether the partition ends too early to have the batch.
func (e *Evidence) short() bool { return e.End < e.Plan.End+int64(e.Plan.Count) }

// Gap describes acknowledged records that a partition has lost.
type Gap struct {
	// Records is their number, or 0 if the target does not tell.
	Records int64
	// End is the partition's end offset, or -1 if the target does not tell.
	End int64
}

// FindGap reports whether a flight was Dropped because the target has lost the batches before it.
func (s *Sender) FindGap(ctx context.Context, f *Flight) (_ Gap, found bool) {
	if !errors.Is(f.Err, kerr.OutOfOrderSequenceNumber) || f.Sequence == 0 {
		return Gap{}, false
	}
	gap, e := Gap{End: -1}, &Evidence{Plan: &f.Plan}
	s.target.Query(ctx, QueryEnd, []*Evidence{e})
	if e.Err == nil {
		gap.End = e.End
		s.target.Query(ctx, QueryProducer, []*Evidence{e})
	}
	if !e.Known {
		return gap, f.lane != nil // a resumed flight is also out of order if a clone has overtaken it
	}
	gap.Records = e.behind(f.Sequence - 1)
	return gap, gap.Records > 0
}

// behind returns how many records up to the given sequence number a Known producer lacks.
func (e *Evidence) behind(sequence int32) int64 {
	const sequences = 1 << 31
	if n := (int64(sequence) - int64(e.LastSequence)) & (sequences - 1); n < sequences/2 {
		return n
	}
	return 0
}
