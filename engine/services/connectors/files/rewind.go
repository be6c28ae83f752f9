package files

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"slices"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/services/connect/task"
)

const (
	// bannerBytes is the size from which an equal start is more than the banner of a new log.
	bannerBytes = 4096
	// bannerEntries is the same as a number of entries.
	bannerEntries = 32
	// historyAttempts is the number of scans that wait for a topic that cannot be read.
	historyAttempts = 5
)

// history visits the values that a file has among the topic's last records, the oldest first. all
// means that the topic has no earlier records. A value is borrowed until visit returns.
type history func(name path, records int, visit func(value []byte)) (all bool, _ error)

// overlap is the start of a file that is already stored.
type overlap struct {
	progress
	entries int64
	whole   bool  // the file has nothing else
	trimmed bool  // it ends with the last stored record, so the file has lost only its start
	repeats int64 // an upper bound on the stored entries that follow it
}

// rewind continues a file that has lost bytes that were read, as in a power cut. The file may have
// grown again with other entries, and may have been rotated since.
//
//  1. The latest checkpoint that a candidate still has proves the bytes before it.
//  2. The entries after the checkpoint are compared with the records in the topic. Hashes of single
//     entries in the state would make each write larger, and would cover only a few.
//  3. The file continues before the first entry that differs, unless only a banner is equal.
//
// After an error, nothing has changed.
func (r *follower) rewind(f *file, l *listing, now time.Duration) error {
	var best overlap
	var in *candidate
	for _, c := range l.byOrigin[string(f.Origin)] {
		if c.taken || l.incomplete(c) || f.unlinked && c.path != string(f.Path) || r.familyOf(c.origin, l).isPast(c) {
			continue
		}
		o, err := r.overlapOf(f, c)
		if err != nil {
			return err
		}
		// The file itself comes before a copy of it, which may be in progress.
		if o.Offset > best.Offset || o.Offset > 0 && o.Offset == best.Offset && c.path == string(f.Path) || in == nil && o.repeats > 0 {
			best, in = o, c
		}
	}
	if in == nil {
		return nil
	}
	// The entries that such a copy lacks were written between the copy and the truncation.
	copied := best.whole && in.path != string(f.Path) && inodeOf(in.info) != f.inode
	if !copied && !best.exceedsBanner(f.progress) {
		// A later file with the banner of an expired one repeats nothing.
		if later := r.mayExpire(f) && !best.whole && best.repeats == 0; !f.unlinked && !later {
			r.noteRepeats(f, best.entries+best.repeats)
		}
		return nil
	}
	opened, err := in.open()
	if err != nil {
		return err
	}
	if r.noteRepeats(f, best.repeats); !copied && !best.trimmed {
		r.incident(task.Incident{Code: codeTruncated, Effect: task.Gap, Text: fmt.Sprintf(
			"%s lost its end, as after a power cut, with any entries that had not been read; reading continued at byte %d", f.Name, best.Offset)})
	}
	// The writer's position may still name the old ID, with an offset that is no longer valid.
	r.forget(f)
	best.Records, best.Last = f.Records, f.Last
	f = &file{ID: r.newID(), Origin: f.Origin, Name: f.Name, Target: f.Target, progress: best.progress, content: opened}
	r.files[f.ID] = f
	r.check(f, now)
	r.bind(f, in)
	return nil
}

func (o overlap) exceedsBanner(read progress) bool {
	if o.Head != read.Head {
		return o.entries > 1 && o.trimmed
	}
	return o.Offset >= bannerBytes || o.entries >= bannerEntries || o.entries > 1 && 4*o.Offset >= read.Offset
}

func (r *follower) noteRepeats(f *file, n int64) {
	if n > 0 {
		r.incident(task.Incident{Code: codeReadAgain, Effect: task.Repeated, Records: n, Text: fmt.Sprintf(
			"%s was truncated or rewritten, and some of its entries could not be told from those that were already stored", f.Name)})
	}
}

func (r *follower) overlapOf(f *file, c *candidate) (o overlap, _ error) {
	opened, err := c.open()
	if err != nil {
		return o, nil //nolint:nilerr // adopt reports a file that cannot be read
	}
	defer opened.close()
	alike := opened.startsLike(f.progress)
	if !alike && c.path != string(f.Path) {
		return o, nil
	}
	if o.progress = r.checkpointIn(f, opened); o.Offset == 0 {
		return o, nil
	}
	stored, found, err := r.storedAfter(f, o.progress, alike)
	if err != nil && f.misses < missesMax+historyAttempts {
		return o, fmt.Errorf("compare the file with its records in the topic: %w", err)
	} else if !found && !alike {
		return overlap{}, nil
	}
	o.entries, o.whole = o.Records, true
	var last recordEnd
	for at, value := range r.entries(opened, o.progress, f.Offset) {
		n := stored.match(value)
		if o.whole = n > 0 || len(stored) > 0 && at.isTorn() && r.isStartOf(f, value, stored[0]); !o.whole {
			break
		}
		last, stored, o.entries = at, stored[max(n, 1):], o.entries+1
	}
	if last.chunk != nil {
		o.progress = last.progress()
	}
	if o.trimmed = found && !alike && len(stored) == 0; !alike && !o.trimmed {
		return overlap{}, nil
	}
	order := func(a, b digest) int { return cmp.Compare(a.sum, b.sum) }
	slices.SortFunc(stored, order)
	for _, value := range r.entries(opened, o.progress, f.Offset) {
		if _, again := slices.BinarySearchFunc(stored, digestOf(value), order); again || !found {
			o.repeats++
		}
	}
	return o, nil
}

// checkpointIn returns the latest checkpoint that the content has, or else the end of its first entry.
func (r *follower) checkpointIn(f *file, opened *content) progress {
	for _, c := range slices.Backward(f.Trail) {
		p := f.progress
		if p.Offset, p.Tail, p.Records, p.Last, p.Part = c.Offset, c.Tail, c.Records, c.Last, 0; opened.continues(p) {
			return p
		}
	}
	for at := range r.entries(opened, progress{}, f.Offset) {
		return at.progress()
	}
	return progress{}
}

// storedAfter returns the records of a file that follow a checkpoint, if the topic still has them.
// Dead letters and the log's other files can shift them, so a thorough search goes on to the limit.
func (r *follower) storedAfter(f *file, from progress, thorough bool) (stored digests, found bool, _ error) {
	want := int(min(max(f.Records-from.Records, 0), limits.LogHistoryRecords))
	for window := want + 1; ; window *= 8 {
		window, stored = min(window, limits.LogHistoryRecords), stored[:0]
		all, err := r.history(f.Name, window, func(value []byte) { stored = append(stored, digestOf(value)) })
		expected, last := len(stored)-want, all || window == limits.LogHistoryRecords
		switch at := stored.find(from.Last, expected-1); {
		case err != nil:
			return nil, false, err
		case from.Last == 0 && expected >= 0: // the counting began at this checkpoint
			return stored[expected:], true, nil
		case at >= 0 && (expected > 0 || last):
			return stored[at+1:], true, nil
		case last || expected > 0 && !thorough:
			return nil, false, nil
		}
	}
}

// isStartOf reports whether a fragment is the start of a stored record.
func (r *follower) isStartOf(f *file, fragment []byte, record digest) (starts bool) {
	for window, done := 1024, false; !done; window *= 8 {
		all, err := r.history(f.Name, min(window, limits.LogHistoryRecords), func(value []byte) {
			if digestOf(value) == record {
				starts, done = bytes.HasPrefix(value, fragment), true
			}
		})
		done = done || all || err != nil || window >= limits.LogHistoryRecords
	}
	return starts
}

// recordEnd is the end of a record in a chunk.
type recordEnd struct {
	chunk *chunk
	index int
}

func (p recordEnd) progress() progress { return p.chunk.mark(p.chunk.ends[p.index]).progress }

// isTorn reports whether the record is followed by a hole or by nothing, and may so be incomplete.
func (p recordEnd) isTorn() bool {
	rest := p.chunk.data[p.chunk.lead+p.chunk.ends[p.index].size:]
	return len(rest) == 0 || p.chunk.from.Units.leadingNULs(rest) > 0
}

// entries returns the records of a content that begin between a progress and an offset.
func (r *follower) entries(opened *content, from progress, until int64) iter.Seq2[recordEnd, []byte] {
	return func(yield func(recordEnd, []byte) bool) {
		for f := (&file{content: opened}); from.Offset < until; {
			c, _ := r.load(f, from, readBytes) // readNext reports the error when it gets there
			if c == nil {
				return
			}
			g, how := &gathered{}, unended
			if len(c.data)-c.lead < readBytes {
				how = ended
			}
			if r.split(g, f, c, how, true); c.end.size == 0 {
				return
			}
			for i, record := range g.records {
				if !yield(recordEnd{c, i}, record.Value) || from.Offset+int64(c.ends[i].size) >= until {
					return
				}
			}
			from = c.mark(c.end).progress
		}
	}
}
