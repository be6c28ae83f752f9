package keyindex

import (
	"errors"
	"slices"

	"cairn/engine/base/limits"
	"cairn/engine/kafka/batch"
)

// ErrWait means that a batch cannot be checked without the disk. See Index.Await.
var ErrWait = errors.New("the key index must be read first")

// Check checks the conditions of a batch that would be appended at an offset: the end of the log and
// of all batches that were passed to Add. It changes nothing. The error is ErrWait, or wraps
// ErrRejected, ErrUnavailable or seglog.ErrClosed.
func (x *Index) Check(c *Conditions, offset int64) error {
	if c.invalid != nil {
		return c.invalid
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if err := x.unavailable(); err != nil {
		return err
	}
	if !x.satisfies(waiter{offset: offset, adds: true}) {
		return ErrWait
	}
	for i := range c.records.entries {
		if x.confirms(c, i) {
			continue
		}
		last, known := x.headOf(c.records.entries[i].key)
		if !known {
			return ErrWait
		}
		if last.offset < x.log.View.StartOffset() {
			last = noHead()
		}
		if last.id != c.after[i] {
			return conflict(i, c.after[i], last)
		}
	}
	return nil
}

// confirms reports whether record i follows a record of its own batch, or one that the cache knows
// to be its key's last.
func (x *Index) confirms(c *Conditions, i int) bool {
	e := &c.records.entries[i]
	return e.prev >= 0 || c.after[i] != noID && x.heads.has(e.key, c.after[i])
}

// headOf returns a key's last record, if memory is enough to tell. It may be below the log start
// offset.
func (x *Index) headOf(key Key) (last head, known bool) {
	for _, t := range slices.Backward(x.tables) {
		if i := t.last(key); i >= 0 {
			return head{t.entries[i].id, t.entries[i].offset}, true
		}
	}
	if last, known = x.resolved[key]; known {
		return last, true
	}
	return noHead(), !slices.ContainsFunc(x.runs, func(r *run) bool { return r.mayHave(key) })
}

// Add adds a batch that has just passed Check. h is its header, with the assigned base offset.
// appendTimeMs is the timestamp that the leader gave it, or -1 if its records keep their own.
func (x *Index) Add(c *Conditions, h *batch.Header, appendTimeMs int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.end != h.BaseOffset { // entries were discarded since the check; the log will be read instead
		return
	}
	t := x.openTable(len(c.records.entries))
	for i, e := range c.records.entries {
		if e.offset += h.BaseOffset; appendTimeMs >= 0 {
			e.timeMs = appendTimeMs
		}
		t.add(e)
		x.heads.replace(e.key, c.after[i], e.id)
	}
	x.extended(t, h.NextOffset(), int64(h.Size()))
	if len(x.runs) > 0 { // without runs, the tables know every key
		x.heads.grow(&x.pool.heads)
	}
}

// Await does the disk work for which Check has returned ErrWait. batches are the waiting batches in
// order, and offset is the log end offset. wake is called once, when Check should be repeated. It may
// be called on any goroutine, and must neither block nor use the index.
func (x *Index) Await(batches []*Conditions, offset int64, wake func()) {
	x.mu.Lock()
	if w := (waiter{offset, true, wake}); !x.satisfies(w) {
		x.waiters, x.stalled = append(x.waiters, w), 0
		x.mu.Unlock()
		x.pool.building.kick()
		return
	}
	x.resolved = nil
	var keys []Key
	for _, c := range batches {
		if len(keys) >= limits.ConditionalRecordsMax {
			break
		}
		for i := range c.after {
			if key := c.records.entries[i].key; !x.confirms(c, i) {
				if _, known := x.headOf(key); !known {
					keys = append(keys, key)
				}
			}
		}
	}
	runs, version := x.runs, x.resolvedIn
	x.mu.Unlock()
	x.pool.spawn("look up keys", func() {
		x.resolve(keys, runs, version)
		wake()
	})
}

// Drained tells the index that no append waits any longer.
func (x *Index) Drained() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.resolved = nil
}

// resolve looks keys up in the runs, newest run first.
func (x *Index) resolve(keys []Key, runs []*run, version uint64) {
	found := make(map[Key]head, len(keys))
	buf := make([]byte, pageBytes)
	for _, r := range slices.Backward(runs) {
		if len(keys) == 0 {
			break
		}
		var err error
		if keys, err = x.resolveIn(r, keys, found, buf); err != nil {
			if !x.readFailed(r, err) {
				x.mu.Lock()
				x.fail(err)
				x.mu.Unlock()
			}
			return
		}
	}
	for _, key := range keys {
		found[key] = noHead()
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.resolvedIn == version {
		x.resolved, x.failure = found, nil
	}
}

// resolveIn adds the keys that a run has to found, and returns the others.
func (x *Index) resolveIn(r *run, keys []Key, found map[Key]head, buf []byte) ([]Key, error) {
	if err := x.loadFilter(r); err != nil {
		return nil, err
	}
	pages, handle, err := x.files.open(r, buf)
	if err != nil {
		return nil, err
	}
	defer handle.Release()
	rest, searches := keys[:0], 0
	for _, key := range keys {
		var stored storedHead
		ok := r.mayHave(key)
		if ok {
			searches++
			if stored, ok, err = r.search(pages, key); err != nil {
				return nil, err
			}
		}
		if ok {
			found[key] = stored.head
		} else {
			rest = append(rest, key)
		}
	}
	x.pool.searches.Add(searches)
	return rest, nil
}

// loadFilter reads a run's Bloom filter into memory, unless it would take more than two thirds of
// the remaining budget. Small runs are many, and so save the most reads per byte.
func (x *Index) loadFilter(r *run) error {
	memory, bytes := &x.pool.filters, r.blocks()*blockBytes
	if r.filter.Load() != nil || bytes == 0 || 3*bytes > 2*(memory.limit-memory.used.Load()) || !memory.take(bytes) {
		return nil
	}
	var f filter
	pages, handle, err := x.files.open(r, make([]byte, streamPages*pageBytes))
	if err == nil {
		f, err = r.readFilter(pages)
		handle.Release()
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if err != nil || !slices.Contains(x.runs, r) || !r.filter.CompareAndSwap(nil, &f) {
		memory.used.Add(-bytes)
	}
	return err
}

func (x *Index) unloadFilter(r *run) {
	if f := r.filter.Swap(nil); f != nil {
		x.pool.filters.used.Add(-f.bytes())
	}
}
