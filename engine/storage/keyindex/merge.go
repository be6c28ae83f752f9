package keyindex

import (
	"errors"
	"math"
	"slices"
	"time"

	"cairn/engine/storage/seglog"
)

const (
	// The least and the most runs that are merged at a time.
	mergeWidthMin, mergeWidthMax = 8, 24
	// runsMax is the number of runs above which some are merged even if their sizes differ widely.
	runsMax = 32
	// mergeRetryInterval is the pause after a failed merge. Lookups only get slower meanwhile.
	mergeRetryInterval = time.Minute
)

// planMerge returns the range of runs to merge, which may be empty. It is the widest one whose result
// is four times as large as any input. So an entry is written at most once for each factor of four by
// which the index grows. If there is none and the runs are too many, it is the smallest range.
func planMerge(runs []*run) (from, to int) {
	smallest, least := -1, int64(postingsMax)
	for i := range runs {
		var total, largest int64
		for n, r := range runs[i:min(i+mergeWidthMax, len(runs))] {
			total, largest = total+r.postings+1, max(largest, r.postings+1)
			if width := n + 1; width >= mergeWidthMin && width > to-from && 4*largest <= total && total <= postingsMax {
				from, to = i, i+width
			}
			if n+1 == mergeWidthMin && total < least {
				smallest, least = i, total
			}
		}
	}
	if from == to && len(runs) > runsMax && smallest >= 0 {
		return smallest, smallest + mergeWidthMin
	}
	return from, to
}

func (x *Index) wantsMerge() bool {
	return x.loaded && (x.mergeDue || x.cleaned != x.log.View.Cleaned()) && !x.files.closed.Load() && x.pool.now() >= x.mergeAfter
}

// reorganize merges runs, or rebuilds one whose records compaction has mostly removed. Only
// committed runs take part, so that a truncation never discards a large run.
func (x *Index) reorganize() {
	x.mu.Lock()
	log, runs, cleaned := x.log, x.runs, x.log.View.Cleaned()
	compacted := x.cleaned != cleaned
	x.mergeDue = false
	x.mu.Unlock()
	for len(runs) > 0 && runs[len(runs)-1].to > log.Stable {
		runs = runs[:len(runs)-1]
	}
	var old, built []*run
	var err error
	if compacted {
		if old, err = outdated(runs, log.View, cleaned); old != nil {
			built, err = x.rebuild(old[0], log)
		}
	} else if from, to := planMerge(runs); from < to {
		old = runs[from:to]
		built, err = x.merge(old)
	}
	var unreadable *runError
	repeat := errors.As(err, &unreadable) && x.readFailed(unreadable.run, err)

	x.mu.Lock()
	defer x.pool.building.kick() // for the garbage
	defer x.mu.Unlock()
	x.mergeDue = x.mergeDue || old != nil || compacted
	switch {
	case err == nil && old == nil:
		if compacted {
			x.cleaned = cleaned
		}
	case err == nil:
		if i := slices.Index(x.runs, old[0]); i >= 0 && len(x.runs) >= i+len(old) && slices.Equal(x.runs[i:i+len(old)], old) {
			x.replaceRuns(i, i+len(old), built)
			return
		}
	case repeat:
	case errors.Is(err, seglog.ErrOutOfRange) || x.files.closed.Load():
		x.mergeAfter = x.pool.now() + time.Second
	default:
		x.pool.log.Warn("cannot merge the files of a key index; will retry", "topic", x.tp.Topic, "partition", x.tp.Partition, "error", err)
		x.pool.failures.Inc()
		x.mergeAfter = x.pool.now() + mergeRetryInterval
	}
	for _, r := range built {
		x.garbage = append(x.garbage, r.name)
	}
}

// outdated returns the first run whose part of the log has shrunk to less than half. Rebuilding it
// then reads less than was written since it was built.
func outdated(runs []*run, log seglog.View, cleaned int64) ([]*run, error) {
	for i, r := range runs {
		if r.from >= cleaned {
			break
		}
		from, err := log.SizeFrom(r.from)
		if err != nil {
			return nil, err
		}
		rest, err := log.SizeFrom(r.to)
		if err != nil {
			return nil, err
		}
		if r.logBytes > 2*(from-rest) {
			return runs[i : i+1], nil
		}
	}
	return nil, nil
}

// rebuild reads a run's offsets from the log again. It returns the runs that it has written, even
// after an error.
func (x *Index) rebuild(old *run, log Log) (built []*run, err error) {
	for from := max(old.from, log.View.StartOffset()); from < old.to; {
		t, err := x.readLog(log, from, old.to, int(x.pool.limits.RunRecords), math.MaxInt64)
		if err != nil {
			return built, err
		}
		if t.to == from {
			return built, seglog.ErrOutOfRange
		}
		// Measure the range as outdated does, so that the new run does not look outdated too.
		size, err1 := log.View.SizeFrom(t.from)
		rest, err2 := log.View.SizeFrom(t.to)
		if err := errors.Join(err1, err2); err != nil {
			return built, err
		}
		t.logBytes = size - rest
		r, err := x.writeTable(t, log.View, true)
		if err != nil {
			return built, err
		}
		built, from = append(built, r), t.to
	}
	return built, nil
}

// runError is an error from reading one input of a merge.
type runError struct {
	run *run
	err error
}

func (e *runError) Error() string { return e.run.name + ": " + e.err.Error() }
func (e *runError) Unwrap() error { return e.err }

// cursor reads a run in the order of its keys.
type cursor struct {
	run             *run
	heads, postings *pageReader
	section         section // of the postings
	page            int64   // the next page of heads
	items           []byte  // the rest of the current page
	current         storedHead
	done            bool
}

func (c *cursor) advance() error {
	for len(c.items) == 0 {
		if c.done = c.page == c.run.heads.end; c.done {
			return nil
		}
		page, err := c.heads.page(c.page, c.run.heads.end)
		if err != nil {
			return &runError{c.run, err}
		}
		c.items, c.page = c.run.heads.itemsOf(page), c.page+1
	}
	c.current, c.items = readHead(c.items), c.items[headBytes:]
	return nil
}

func (c *cursor) copyPostings(w *runWriter) error {
	for i := range c.current.count {
		b, err := c.postings.item(c.section, c.current.first+i)
		if err != nil {
			return &runError{c.run, err}
		}
		w.addPosting(readPosting(b))
	}
	return nil
}

// merge writes one run with the entries of consecutive runs. It reads their keys twice, because the
// layout of a run depends on their number.
func (x *Index) merge(runs []*run) ([]*run, error) {
	last := runs[len(runs)-1]
	h := header{topic: x.topic, from: runs[0].from, to: last.to, anchor: last.anchor}
	cursors := make([]*cursor, len(runs))
	for i, r := range runs {
		heads, handle, err := x.files.open(r, make([]byte, streamPages*pageBytes))
		if err != nil {
			return nil, &runError{r, err}
		}
		defer handle.Release()
		postings := &pageReader{file: heads.file, seed: heads.seed, buf: make([]byte, streamPages*pageBytes)}
		cursors[i] = &cursor{run: r, heads: heads, postings: postings, section: r.postingSection()}
		h.logBytes, h.postings = h.logBytes+r.logBytes, h.postings+r.postings
	}
	err := x.eachKey(cursors, func([]*cursor) error {
		h.keys++
		return nil
	})
	if err != nil {
		return nil, err
	}
	merged, err := x.writeRun(h, true, func(w *runWriter) error {
		return x.eachKey(cursors, func(having []*cursor) error {
			for _, c := range having {
				if err := c.copyPostings(w); err != nil {
					return err
				}
			}
			newest := &having[len(having)-1].current
			w.addHead(newest.key, newest.head)
			return nil
		})
	})
	if err != nil {
		return nil, err
	}
	return []*run{merged}, nil
}

// eachKey calls f for each key in order, with the cursors of the runs that have it, oldest first.
func (x *Index) eachKey(cursors []*cursor, f func(having []*cursor) error) error {
	for _, c := range cursors {
		c.page, c.items, c.done = c.run.heads.first, nil, false
	}
	for having := slices.Clone(cursors); !x.files.closed.Load(); {
		for _, c := range having {
			if err := c.advance(); err != nil {
				return err
			}
		}
		having = having[:0]
		for _, c := range cursors {
			switch {
			case c.done:
			case len(having) == 0 || c.current.key == having[0].current.key:
				having = append(having, c)
			case c.current.key.compare(having[0].current.key) < 0:
				having = append(having[:0], c)
			}
		}
		if len(having) == 0 {
			return nil
		}
		if err := f(having); err != nil {
			return err
		}
	}
	return seglog.ErrClosed
}
