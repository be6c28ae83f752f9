package transform

// killsMax is how many signals must end the child on one record before that record is skipped. A signal
// may come from an operator, or from the kernel because of another process.
const killsMax = 3

// suspects remembers, across sessions, the records on which the child has crashed. It is pure.
//
// The records of a batch that has crashed are repeated one by one. If a single record crashes the child
// again, it is skipped from then on. It takes two crashes because the batch's size may cause the first.
type suspects map[int32]*suspicion

type suspicion struct {
	// end is the offset before which records are processed one by one.
	end     int64
	kills   map[int64]int
	reasons map[int64]string // of the records that are skipped, by offset
}

// crashed records a crash on the offsets from first to last.
func (s suspects) crashed(partition int32, first, last int64, reason string, killed bool) {
	p := s.of(partition)
	if first == last && first < p.end {
		if p.kills[first]++; !killed || p.kills[first] >= killsMax {
			p.reasons[first] = reason
		}
	}
	p.end = max(p.end, last+1)
}

// skip records that a record is known to crash the child.
func (s suspects) skip(partition int32, offset int64, reason string) {
	p := s.of(partition)
	p.reasons[offset], p.end = reason, max(p.end, offset+1)
}

func (s suspects) of(partition int32) *suspicion {
	if s[partition] == nil {
		s[partition] = &suspicion{kills: map[int64]int{}, reasons: map[int64]string{}}
	}
	return s[partition]
}

// lookup tells how to process a record: alone, or not at all if the reason is not empty.
func (s suspects) lookup(partition int32, offset int64) (alone bool, reason string) {
	if p := s[partition]; p != nil && offset < p.end {
		return true, p.reasons[offset]
	}
	return false, ""
}

// committed forgets the records before an offset.
func (s suspects) committed(partition int32, offset int64) {
	if p := s[partition]; p != nil && offset >= p.end {
		delete(s, partition)
	}
}
