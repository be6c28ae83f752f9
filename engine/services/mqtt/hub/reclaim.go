package hub

import (
	"cmp"
	"slices"

	"cairn/engine/services/mqtt/state"
)

// reclaimer writes checkpoints and trims the log. After each checkpoint:
//
//  1. It chooses an earlier checkpoint as the log's new start: the latest one below which no feed has
//     unread messages, and at most an eighth of the bytes is still needed.
//  2. If the log would still exceed its budget, it chooses a later one, and cuts the largest backlogs
//     until those that remain need at most half of the bytes below it. It spares a recorder that
//     makes progress (throttle.go).
//  3. It copies the needed messages to the log's end, and counts those that feeds lose.
//  4. It trims once all of that is committed.
type reclaimer struct {
	hub            *Hub
	checkpointSize int64
	// start is the new log start offset, or 0 between two rounds.
	start   int64
	copies  []needed
	waiting bool // for a read or the commit
	// counted has, by feed, the offsets of the first messages that were counted as lost since the
	// reader's last call. The reader may have read these already.
	counted map[string][]int64
}

// needed is a message that a queue or a topic refers to.
type needed struct {
	id, offset int64
	size       uint32
}

func (r *reclaimer) logBytes() int64 { return r.hub.log.Position - r.hub.state.Marks[0].Position }

// overdue reports whether publishers are outrunning the current round.
func (r *reclaimer) overdue() bool {
	return r.start != 0 && r.logBytes() > r.hub.cfg.Limits.LogBytes/2*3
}

func (r *reclaimer) step() {
	h := r.hub
	latest := h.state.Marks[len(h.state.Marks)-1]
	if r.start == 0 && h.log.Position-latest.Position >= max(h.cfg.Limits.CheckpointBytes, 4*r.checkpointSize) {
		r.checkpoint()
		r.plan()
	}
	if r.start == 0 || r.waiting || !r.copyForward() || !r.advanceFeeds() {
		return
	}
	r.waiting = true
	h.log.commitWithin(atOnce)
	h.hold(held{run: func() {
		h.state.Trimmed(r.start)
		h.effects.Trim(r.start)
		h.cache.start, r.start, r.copies, r.waiting = r.start, 0, nil, false
	}})
}

func (r *reclaimer) checkpoint() {
	r.checkpointSize = r.hub.log.AddCheckpoint(r.hub.state)
	r.hub.log.commitWithin(atOnce)
}

func (r *reclaimer) plan() {
	h := r.hub
	marks := h.state.Marks[:len(h.state.Marks)-1] // two checkpoints stay
	chosen, last := 0, len(marks)-1
	all, bytes := r.neededBelow(marks[last].Offset), int64(0)
	for i, m := range marks {
		for ; len(all) > 0 && all[0].offset < m.Offset; all = all[1:] {
			bytes += int64(all[0].size)
		}
		if 8*bytes <= m.Position-marks[0].Position && r.feedBelow(m.Offset) == nil {
			chosen = i
		}
	}
	if budget := h.cfg.Limits.LogBytes; h.log.Position-marks[chosen].Position > budget {
		for chosen < last && h.log.Position-marks[chosen].Position > budget/4*3 && !h.throttle.spares(marks[chosen+1].Offset) {
			chosen++
		}
		r.cutBacklogs(marks[chosen].Offset, (marks[chosen].Position-marks[0].Position)/2)
	}
	if chosen > 0 {
		r.start, r.copies = marks[chosen].Offset, r.neededBelow(marks[chosen].Offset)
	}
}

// neededBelow returns the needed messages below an offset, in the order of their offsets.
func (r *reclaimer) neededBelow(limit int64) (all []needed) {
	s := r.hub.state
	add := func(id int64, size uint32) {
		if offset := s.Locate(id); offset < limit {
			all = append(all, needed{id, offset, size})
		}
	}
	for _, v := range s.Retained.From("") {
		add(v.ID, v.Size)
	}
	for _, b := range r.hub.backlogs(func(q *state.Queue) int64 { return int64(len(q.Entries)) }) {
		for _, e := range b.Entries {
			if e.NeedsMessage() {
				add(e.ID, e.Size)
			}
		}
	}
	slices.SortFunc(all, func(a, b needed) int { return cmp.Compare(a.offset, b.offset) })
	return slices.Compact(all)
}

// cutBacklogs keeps the smallest backlogs whose messages below an offset fit the allowance together.
// It cuts the others up to that offset.
func (r *reclaimer) cutBacklogs(limit, allowance int64) {
	s, kept := r.hub.state, map[int64]bool{}
	for _, v := range s.Retained.From("") {
		if s.Locate(v.ID) < limit {
			kept[v.ID] = true
		}
	}
	costs := func(e state.Entry) bool { return e.NeedsMessage() && s.Locate(e.ID) < limit && !kept[e.ID] }
	measure := func(q *state.Queue) (bytes, end int64) {
		for i, e := range q.Entries {
			if costs(e) {
				bytes, end = bytes+int64(e.Size), q.Head+int64(i)+1
			}
		}
		return bytes, end
	}
	for _, b := range r.hub.backlogs(func(q *state.Queue) int64 { bytes, _ := measure(q); return bytes }) {
		bytes, end := measure(b.Queue)
		if bytes > allowance {
			r.hub.cut(b, end, state.DroppedLog)
			continue
		}
		allowance -= bytes
		for _, e := range b.Entries {
			if costs(e) {
				kept[e.ID] = true
			}
		}
	}
}

// copyForward returns true when it has finished.
func (r *reclaimer) copyForward() bool {
	h := r.hub
	for ; len(r.copies) > 0; r.copies = r.copies[1:] {
		next := r.copies[0]
		chunk := r.chunk(next.offset)
		if chunk == nil || h.log.Waiting() > uncommittedBytesMax/2 {
			return false
		}
		if value := chunk.Value(next.offset); value != nil { // a delivery counts a lost message
			h.record(&state.Copy{ID: next.id, Value: state.Original(value)}, soon)
		}
	}
	return true
}

// feedBelow returns a feed that has unread messages below an offset, or nil.
func (r *reclaimer) feedBelow(offset int64) *state.Feed {
	for _, f := range r.hub.state.Feeds {
		if f.Behind > 0 && f.Offset < offset {
			return f
		}
	}
	return nil
}

// advanceFeeds moves the feeds to the new start. It returns true when it has finished.
func (r *reclaimer) advanceFeeds() bool {
	h := r.hub
	for f := r.feedBelow(r.start); f != nil; f = r.feedBelow(r.start) {
		chunk := r.chunk(f.Offset)
		if chunk == nil {
			return false
		}
		next := f.Advanced(min(chunk.Next, r.start))
		for _, stored := range chunk.Between(f.Offset, next.Offset) {
			if m := &h.outgoing; m.Decode(stored.Value) && f.Matches(m) {
				next.Lost++
				if counted := r.counted[f.Name]; len(counted) < FeedMessagesMax {
					r.counted[f.Name] = append(counted, stored.Offset)
				}
			}
		}
		h.count(state.DroppedFeed, next.Lost-f.Lost, f.Name)
		h.record(next, soon)
	}
	return true
}

// recount corrects the count of a feed's lost messages by those below the reader's position, which
// it had read before the trim. The reader skips the others.
func (r *reclaimer) recount(f *state.Feed, position int64) {
	h := r.hub
	n, _ := slices.BinarySearch(r.counted[f.Name], position)
	delete(r.counted, f.Name)
	if n > 0 {
		corrected := *f
		corrected.Lost -= int64(n)
		h.record(&corrected, soon)
		t := &h.state.Tallies[state.DroppedFeed]
		t.Count = max(t.Count-int64(n), t.Acknowledged)
		h.log.tallied[state.DroppedFeed] = true
	}
}

// chunk returns the chunk with an offset, or nil if a later step must try again.
func (r *reclaimer) chunk(offset int64) *state.Chunk {
	if offset >= r.hub.log.committed {
		return nil
	}
	chunk := r.hub.cache.find(offset)
	if chunk == nil {
		r.waiting = true
		r.hub.cache.await(offset, func() { r.waiting = false })
	}
	return chunk
}
