package keyindex

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sort"

	"cairn/platform/vfs"
)

// Find returns the offsets of the records that a query selects. They are below the last stable offset.
// Compaction may have removed some of the records, so the caller must be prepared not to find them in
// the log.
//
// Find blocks on the disk, and until the index has reached q.Before. The error is that of ctx, or
// wraps ErrUnavailable or seglog.ErrClosed.
func (x *Index) Find(ctx context.Context, q Query) ([]int64, error) {
	for ctx.Err() == nil {
		woken := make(chan struct{})
		offsets, err := x.TryFind(q, func() { close(woken) })
		if !errors.Is(err, ErrWait) {
			return offsets, err
		}
		select {
		case <-woken:
		case <-ctx.Done():
		}
	}
	return nil, ctx.Err()
}

// TryFind is like Find, but returns ErrWait if the index is behind. It then calls wake once, as Await
// does.
func (x *Index) TryFind(q Query, wake func()) ([]int64, error) {
	for {
		s, err := x.beginSearch(q, wake)
		if err != nil {
			return nil, err
		}
		offsets := s.find()
		s.release()
		if s.err == nil {
			return offsets, nil
		}
		if !x.readFailed(s.failed, s.err) {
			return nil, fmt.Errorf("%w: %w", ErrUnavailable, s.err)
		}
	}
}

// search is one attempt to answer a query. It remembers the first error, after which every list of
// postings looks empty.
type search struct {
	x       *Index
	q       Query
	cleaned int64
	runs    []*run
	recent  []posting // from the tables
	handles []*vfs.Handle
	buf     []byte
	failed  *run
	err     error
}

func (x *Index) beginSearch(q Query, wake func()) (*search, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	q.From, q.Before = max(q.From, x.log.View.StartOffset()), min(q.Before, x.log.Stable)
	if w := (waiter{offset: q.Before, wake: wake}); !x.satisfies(w) {
		if err := x.unavailable(); err != nil {
			return nil, err
		}
		x.waiters, x.stalled = append(x.waiters, w), 0
		x.pool.building.kick()
		return nil, ErrWait
	}
	if x.files.closed.Load() {
		return nil, x.unavailable()
	}
	s := &search{x: x, q: q, cleaned: x.log.View.Cleaned(), runs: x.runs}
	for _, t := range x.tables {
		s.recent = t.history(s.recent, t.last(q.Key))
	}
	return s, nil
}

func (s *search) release() {
	for _, h := range s.handles {
		h.Release()
	}
}

// postings is a list of a key's records in offset order.
type postings struct {
	count int
	at    func(i int) posting
}

// below returns how many of the postings lie below an offset.
func (p postings) below(offset int64) int {
	if p.count == 0 || p.at(p.count-1).offset < offset {
		return p.count
	}
	return sort.Search(p.count, func(i int) bool { return p.at(i).offset >= offset })
}

// source returns the key's postings in run i, or in the tables if i is len(s.runs). It skips a run
// that lies outside [from, before). The result is valid until the next call.
func (s *search) source(i int, from, before int64) postings {
	if i == len(s.runs) {
		return postings{len(s.recent), func(i int) posting { return s.recent[i] }}
	}
	r := s.runs[i]
	if r.to <= from || r.from >= before || !s.ok(r, nil) || !s.ok(r, s.x.loadFilter(r)) || !r.mayHave(s.q.Key) {
		return postings{}
	}
	if s.buf == nil {
		s.buf = make([]byte, pageBytes)
	}
	pages, handle, err := s.x.files.open(r, s.buf)
	if !s.ok(r, err) {
		return postings{}
	}
	s.handles = append(s.handles, handle)
	s.x.pool.searches.Inc()
	stored, found, err := r.search(pages, s.q.Key)
	if !s.ok(r, err) || !found {
		return postings{}
	}
	section := r.postingSection()
	return postings{int(stored.count), func(i int) posting {
		if s.err == nil {
			if b, err := pages.item(section, stored.first+int64(i)); s.ok(r, err) {
				return readPosting(b)
			}
		}
		return posting{}
	}}
}

func (s *search) ok(r *run, err error) bool {
	if s.err == nil && err != nil {
		s.failed, s.err = r, err
	}
	return s.err == nil
}

func (s *search) find() []int64 {
	q := s.q
	if s.cleaned > q.From {
		// Of the key's records in the compacted part of the log, only the last can still exist.
		last := s.collect(Query{From: q.From, Before: s.cleaned, AtMs: math.MaxInt64, Limit: 1, Newest: true})
		if len(last) > 0 {
			q.From = last[0]
		}
	}
	return s.collect(q)
}

func (s *search) collect(q Query) (offsets []int64) {
	for n := range len(s.runs) + 1 {
		source := n
		if q.Newest {
			source = len(s.runs) - n
		}
		p := s.source(source, q.From, q.Before)
		end := p.below(q.Before)
		i, step := end-1, -1
		if !q.Newest {
			i, step = p.below(q.From), 1
		}
		for ; i >= 0 && i < end && s.err == nil; i += step {
			found := p.at(i)
			if found.offset < q.From {
				break
			}
			if found.timeMs > q.AtMs {
				continue
			}
			if offsets = append(offsets, found.offset); len(offsets) >= q.Limit {
				return offsets
			}
		}
	}
	return offsets
}

// Verify reads the index's files from the disk, and has the corrupt ones rebuilt. It calls pace with
// the number of bytes after each read, and returns the first error of pace.
func (x *Index) Verify(pace func(bytes int64) error) error {
	x.mu.Lock()
	runs := slices.Clone(x.runs)
	x.mu.Unlock()
	buf := make([]byte, 256*pageBytes)
	for _, r := range runs {
		if err := x.verifyRun(r, buf, pace); err != nil {
			return err
		}
	}
	return nil
}

func (x *Index) verifyRun(r *run, buf []byte, pace func(bytes int64) error) error {
	_, err := x.files.fs.Stat(r.name) // an open file stays readable after it is unlinked
	if errors.Is(err, vfs.ErrNotExist) {
		x.readFailed(r, fmt.Errorf("%w: %w", errCorrupt, err))
		return nil
	}
	pages, handle, err := x.files.open(r, buf)
	if err != nil {
		x.readFailed(r, err)
		return nil
	}
	defer handle.Release()
	vfs.DropCache(pages.file, 0, 0)
	_, err = (&pageReader{file: pages.file, buf: buf}).page(0, 1)
	for number := int64(1); err == nil && number < r.pages; number += pages.count {
		if _, err = pages.page(number, r.pages); err == nil {
			if err := pace(pages.count * pageBytes); err != nil {
				return err
			}
		}
	}
	if err != nil {
		x.readFailed(r, err)
	}
	return nil
}
