package align

// thriftBytes is the download after which an idle source's last copy is probed for, not searched.
const thriftBytes = 256 << 10

// evidence is what a tail shows about one source.
type evidence struct {
	// offset follows the last record that the target certainly has. It is -1 without such a record.
	offset int64
	// doubtful is the offset after the last record that equals a copy but may not be its original.
	doubtful int64
	// final means that a longer tail would show no more.
	final bool
}

// match reads the target backwards until it has the last copy of each source. It also returns the
// offset after the site's last copy. It fails if infer must decide.
func match(t Target, sources []Source) (r Result, kept int64, ok bool) {
	w := newTail(t)
	if !w.widen() || (w.stamped && t.Exclusive && len(sources) == 1) {
		return r, 0, false
	}
	all := w.examine(sources)
	for !allFinal(all) && !w.complete() && w.widen() {
		all = w.examine(sources)
	}
	kept = w.kept()
	for i, s := range sources {
		e := all[i]
		if e.offset < 0 {
			e.offset = s.Start
			if !e.final && (w.complete() || len(w.copies) > 0) { // the backup has reached the tail
				e.offset = s.before(w.from)
			}
			if !e.final && !w.complete() {
				e.doubtful, r.Uncertain = s.End, r.Uncertain || (len(w.copies) == 0 && s.Deleted > 0)
			}
		}
		r.Offsets, r.Doubtful = append(r.Offsets, e.offset), r.Doubtful+s.count(e.offset, e.doubtful)
		r.Uncertain = r.Uncertain || (w.stamped && s.Deleted > 0) // a deleted record may equal a later one
	}
	return r, kept, true
}

func allFinal(all []evidence) bool {
	for _, e := range all {
		if !e.final {
			return false
		}
	}
	return true
}

// examine looks up the tail's copies in the sources. Equal records cannot be told apart, so a copy
// proves a record only if no earlier record and no other source can account for it.
func (w *tail) examine(sources []Source) []evidence {
	copies, originals, oldest := map[Record]int{}, map[Record]int{}, w.oldest()
	for _, r := range w.copies {
		copies[w.key(r)]++
	}
	candidates := func(s Source, visit func(key Record, next int64)) {
		for r := range s.Records(s.seek(oldest), s.End) {
			if copies[w.key(r)] > 0 {
				visit(w.key(r), r.Offset+1)
			}
		}
	}
	own := make([]map[Record]int, len(sources))
	for i, s := range sources {
		own[i] = map[Record]int{}
		candidates(s, func(key Record, _ int64) {
			own[i][key]++
			originals[key]++
		})
	}
	all := make([]evidence, len(sources))
	for i, s := range sources {
		e, seen := evidence{offset: -1}, map[Record]int{}
		anchored := w.complete() && w.from == 0
		candidates(s, func(key Record, next int64) {
			seen[key]++
			allInTail := len(sources) == 1 && oldest < key.Timestamp
			switch others := originals[key] - own[i][key]; {
			case seen[key] <= copies[key]-others:
				e.offset = next
			case seen[key] <= copies[key] || (!anchored && !allInTail):
				e.doubtful = next
			}
		})
		e.final = e.offset >= e.doubtful
		if e.offset < 0 && e.doubtful == 0 {
			e = w.examineAbsent(s, oldest, len(sources) == 1)
		}
		all[i] = e
	}
	return all
}

// examineAbsent is for a source none of whose records is in the tail.
func (w *tail) examineAbsent(s Source, oldest int64, alone bool) evidence {
	first, exists := s.first(s.Start)
	switch {
	case len(w.copies) > 0 && (!exists || (alone && !w.stamped && oldest < first.Timestamp)):
		return evidence{offset: -1, final: true} // the copies are older than the source's log
	case w.bytes >= thriftBytes && w.hasLastCopy(s):
		return evidence{offset: s.Acked, doubtful: s.End, final: true}
	}
	return evidence{offset: -1}
}

// hasLastCopy reports whether the target has a copy where the source's last one was stored.
func (w *tail) hasLastCopy(s Source) bool {
	if s.Written <= w.target.Start || s.Written > w.from {
		return false
	}
	return len(w.copies) > 0 || len(w.target.Read(s.Written-1, 1).Copies) > 0
}
