package align

// seek is like FirstAt, but stays between Start and End.
func (s Source) seek(timestamp int64) int64 {
	if timestamp <= 0 {
		return s.Start
	}
	if offset := s.FirstAt(timestamp); offset >= 0 {
		return min(max(offset, s.Start), s.End)
	}
	return s.End
}

func (s Source) first(from int64) (Record, bool) {
	for r := range s.Records(from, s.End) {
		return r, true
	}
	return Record{}, false
}

func (s Source) count(from, to int64) (n int64) {
	for range s.Records(from, to) {
		n++
	}
	return n
}

// forward returns the offset after n records, or End.
func (s Source) forward(from, n int64) int64 {
	for r := range s.Records(from, s.End) {
		if n <= 0 {
			return r.Offset
		}
		n--
	}
	return s.End
}

// back returns the offset that n records separate from a later one, or Start.
func (s Source) back(to, n int64) int64 {
	for span := n; n > 0 && to > s.Start; span *= 2 {
		from := to - min(span, to-s.Start)
		to, n = from, n-s.count(from, to)
		if n < 0 {
			return s.forward(from, -n)
		}
	}
	return to
}

// before returns an offset below which all records were stored below an offset of the target.
func (s Source) before(targetOffset int64) int64 {
	if s.Written <= 0 || targetOffset == 0 {
		return s.Start
	}
	return s.back(s.Acked, s.Written-targetOffset)
}
