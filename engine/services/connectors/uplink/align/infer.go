package align

import "math"

// confirmations is how many timestamps must be found in the target to overrule its end offset.
const confirmations = 8

// infer decides without the target's records. It has two estimates of a source's offset:
//
//   - Go back by as many records as the target has lost offsets. That is too far if the source no
//     longer has them all or shares the partition, and not far enough after dead letters.
//   - Continue after the target's newest timestamp. That is wrong if the target replaces timestamps.
func infer(t Target, sources []Source) (r Result) {
	newest := newestOf(t)
	for _, s := range sources {
		offset, absent := s.before(t.End), s.seek(newest.Timestamp+1)
		if t.Exclusive && len(sources) == 1 {
			if byTime, ok := locateByTime(t, s, newest, offset); ok {
				return Result{Offsets: []int64{byTime}}
			}
			complete := s.Written > 0 && s.Written <= t.End && s.Acked == s.End
			countable := s.Written > t.End && !s.Compacted && s.Orphaned <= t.End
			if complete || countable {
				return Result{Offsets: []int64{offset}}
			}
		}
		r.Offsets, r.Doubtful = append(r.Offsets, offset), r.Doubtful+s.count(offset, absent)
		r.Uncertain = r.Uncertain || (!t.Exclusive && (offset > s.Start || s.Deleted > 0)) // others may have filled the offsets
	}
	return r
}

// newestOf returns the first record with the target's highest timestamp. Few brokers can be asked
// for it directly. The steps grow while they find records, and then bisect.
func newestOf(t Target) Record {
	newest, limit, step := t.FirstAt(0), int64(math.MaxInt64), int64(1)
	for newest.Offset >= 0 && newest.Timestamp >= 0 && limit-newest.Timestamp > 1 {
		probe := newest.Timestamp + min(step, (limit-newest.Timestamp)/2)
		if found := t.FirstAt(probe); found.Offset >= 0 && found.Timestamp >= probe {
			newest, step = found, min(step, math.MaxInt64/64)*64
		} else {
			limit = probe
		}
	}
	return newest
}

// locateByTime finds the target's newest record in its only source, and counts from there to the
// target's end. It fails unless the other estimate agrees, or further timestamps do.
func locateByTime(t Target, s Source, newest Record, byOffset int64) (offset int64, ok bool) {
	offset = s.seek(newest.Timestamp + 1)
	if first, exists := s.first(s.seek(newest.Timestamp)); exists && first.Timestamp == newest.Timestamp {
		if oldest, _ := s.first(s.Start); s.Deleted > 0 && first == oldest {
			return 0, false // deleted records may have had that timestamp too
		}
		offset = min(offset, s.forward(first.Offset, t.End-newest.Offset))
	}
	if offset == byOffset {
		return offset, true
	}
	for r := range s.Records(s.back(offset, confirmations), offset) {
		if ok = r.Timestamp >= 0 && t.FirstAt(r.Timestamp).Timestamp == r.Timestamp; !ok {
			break
		}
	}
	return offset, ok
}
