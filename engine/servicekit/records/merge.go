package records

import (
	"container/heap"
	"context"
	"math"
	"slices"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/kafka/kafkaread"
)

// merge returns the matching records of several partitions by timestamp. Timestamps can go backward
// within a partition, whose order is kept.
//
//  1. Each partition is a source, with a queue of records that were read ahead. A heap orders the
//     sources by the timestamp of their next record.
//  2. The first source gives that record to the page. If its queue is empty, it is read instead.
//  3. A read ends when the queue is full, or when the source's share of the budget is spent. Without
//     a match, the source stays first until the leader's index of timestamps confirms that it has
//     passed a time, by which it then ranks. So a search scans an ordered partition only about as
//     far as the others, and returns no record too early.
//  4. If a read takes the queues beyond aheadMax, the source keeps only its rank, and is read again
//     when it comes first. So memory does not grow with the number of partitions.
type merge struct {
	q       Query
	sources []source // by partition
	pending sourceHeap
	unread  int // the number of sources that have never been read
	// ahead is the memory of all queues.
	ahead, aheadMax int
	// recordsLeft and bytesLeft are what later pages can still take.
	recordsLeft, bytesLeft int
	// spare is the array of a page that is no longer used.
	spare []Record
}

// source is one partition of a merge.
type source struct {
	whole []Range // as in the query
	rest  []Range // what follows the queue
	queue []Record
	// rank is that of the first queued record. For an empty queue, it is how far the source has come.
	rank int64
	// claim is the rank that an earlier read without a match has reached, if that is above rank.
	claim int64
	// dropped is set if the last read has found a record of that rank, but has not kept it.
	dropped bool
	// batch is the number of records that the last read was allowed to take, or 0.
	batch int
}

func newMerge(q Query, aheadMax int) *merge {
	groups := byPartition(slices.DeleteFunc(slices.Clone(q.Ranges), Range.empty))
	m := &merge{q: q, sources: make([]source, len(groups)), unread: len(groups), aheadMax: aheadMax, recordsLeft: q.Limit, bytesLeft: math.MaxInt}
	for i, group := range groups {
		m.sources[i] = source{whole: group, rest: slices.Clone(group), rank: math.MinInt64, claim: math.MinInt64}
		m.pending = append(m.pending, &m.sources[i])
	}
	return m
}

// page returns the next records, up to limits.RecordPageBytes.
func (m *merge) page(ctx context.Context, rd *Reader) (page Page, _ error) {
	recordsBefore, bytesBefore := rd.records, rd.bytes
	rd.failures = Failures{}
	budget, garbage := m.budget(rd), rd.garbage
	if m.q.Filter.Text == "" && rd.test == nil {
		garbage = nil // only searches are worth collections
	}
	garbage.afterMatches(0) // the previous page is garbage now
	page.Records = m.spare[:0]
	bytes, advanced := 0, false
	for len(m.pending) > 0 && m.recordsLeft > 0 && bytes < limits.RecordPageBytes {
		if s := m.pending[0]; len(s.queue) > 0 {
			page.Records = append(page.Records, s.queue[0])
			bytes += m.pop(s)
			advanced = true
			continue
		}
		if advanced && m.unread == 0 && budget.spent() {
			page.BudgetSpent = true
			break
		}
		found, err := m.read(ctx, rd, budget)
		if err != nil {
			return Page{}, err
		}
		advanced = advanced || found == 0
		garbage.afterMatches(found)
	}
	garbage.addMatches(bytes)
	page.Rest, page.Failures = m.rest(), rd.failures
	page.ScannedRecords, page.ScannedBytes = rd.records-recordsBefore, rd.bytes-bytesBefore
	return page, nil
}

// budget returns the budget of a page that starts now. Without a filter, the page's size bounds the work.
func (m *merge) budget(rd *Reader) share {
	if !m.q.Filter.selective() && rd.test == nil {
		return share{rd: rd, bytesEnd: math.MaxInt64}
	}
	return share{rd, rd.bytes + m.q.Budget.Bytes, time.Now().Add(m.q.Budget.Time)}
}

// pop removes the first source's first record, and returns its memory.
func (m *merge) pop(s *source) int {
	bytes := s.queue[0].memory()
	m.ahead -= bytes
	m.bytesLeft -= bytes
	m.recordsLeft--
	s.queue[0] = Record{}
	s.queue = s.queue[1:]
	if len(s.queue) > 0 {
		s.rank = m.rankOf(s.queue[0].Timestamp)
	} else {
		s.queue = nil // it stays first, and so is read next
	}
	m.reorder(s)
	return bytes
}

// read fills the queue of the first source, and returns the memory of the matches.
func (m *merge) read(ctx context.Context, rd *Reader, budget share) (int, error) {
	s, sharers := m.pending[0], len(m.pending)
	if s.batch == 0 {
		sharers = 4 * m.unread // leaves enough for the reads that confirm a claim
		m.unread--
	}
	found := m.runFor(s)
	if err := rd.take(ctx, s.rest, &m.q, budget.part(sharers), &found); err != nil {
		return 0, err
	}
	s.rest, s.batch = slices.DeleteFunc(s.rest, Range.empty), found.recordsMax
	if len(found.records) == 0 {
		s.dropped = false
		err := m.advance(ctx, rd.topic, s, m.rankOf(found.reached))
		m.reorder(s)
		return 0, err
	}
	rank := m.rankOf(found.records[0].Timestamp)
	due := len(m.pending) == 1 || (s.dropped && rank == s.rank)
	s.rank, s.claim, s.dropped = rank, math.MinInt64, !due && m.ahead+found.bytes > m.aheadMax
	if s.dropped {
		s.rest = m.from(s, found.records[0].Offset)
	} else {
		s.queue = found.records
		m.ahead += found.bytes
	}
	m.reorder(s)
	return found.bytes, nil
}

// advance raises the rank of a source whose read has reached a rank without a match. That record's
// timestamp may be wrong, so it is only a claim. The index has coarse blocks, and can confirm the claim
// only after a further read.
func (m *merge) advance(ctx context.Context, t *Topic, s *source, reached int64) error {
	if len(s.rest) == 0 || len(m.pending) == 1 {
		return nil
	}
	if s.claim > s.rank {
		before := kafkaread.Period{From: math.MinInt64, To: s.claim}
		if m.q.Newest {
			before = kafkaread.Period{From: m.rankOf(s.claim) + 1, To: math.MaxInt64}
		}
		rest := Range{s.rest[0].Partition, s.rest[0].Start, s.rest[len(s.rest)-1].End}
		earlier, _, err := t.NarrowQuickly(ctx, []Range{rest}, &before)
		if err != nil || len(earlier) > 0 {
			s.claim = min(s.claim, reached)
			return err
		}
		s.rank = s.claim
	}
	s.claim = reached
	return nil
}

// runFor returns an empty run with the limits of a source's next read. Each read fetches and
// decompresses whole batches, so a source that is in demand gets all the memory that is free.
func (m *merge) runFor(s *source) run {
	const growth = 16 // of the number of records, from one read to the next
	records, bytes := m.recordsLeft, m.aheadMax/2/len(m.pending)
	if s.batch == 0 && len(m.pending) > 1 {
		records, bytes = records/(len(m.pending)+1)*2+1, bytes/2
	} else {
		bytes = max(bytes, m.aheadMax/2-m.ahead)
	}
	if s.batch > 0 && s.batch < records/growth {
		records = growth * s.batch
	}
	return run{recordsMax: min(records, m.recordsLeft), bytesMax: max(min(bytes, m.bytesLeft), 1), reached: m.rankOf(s.rank)}
}

// reorder restores the heap after a change of its first source.
func (m *merge) reorder(s *source) {
	if len(s.queue) == 0 && len(s.rest) == 0 {
		heap.Pop(&m.pending)
	} else {
		heap.Fix(&m.pending, 0)
	}
}

// rankOf converts a timestamp to a rank, or back.
func (m *merge) rankOf(timestamp int64) int64 {
	if m.q.Newest {
		return ^timestamp // reverses the order, and cannot overflow
	}
	return timestamp
}

// from returns the ranges of a source that begin with an offset, in the query's order.
func (m *merge) from(s *source, offset int64) []Range {
	ranges := slices.Clone(s.whole)
	for i := range ranges {
		if r := &ranges[i]; m.q.Newest {
			r.End = min(r.End, offset+1)
		} else {
			r.Start = max(r.Start, offset)
		}
	}
	return slices.DeleteFunc(ranges, Range.empty)
}

// rest returns the ranges of all records that no page has had.
func (m *merge) rest() (ranges []Range) {
	for i := range m.sources {
		if s := &m.sources[i]; len(s.queue) > 0 {
			ranges = append(ranges, m.from(s, s.queue[0].Offset)...)
		} else {
			ranges = append(ranges, s.rest...)
		}
	}
	return ranges
}

// sourceHeap implements heap.Interface. Sources that have never been read come first. At equal ranks,
// the lower partition does.
type sourceHeap []*source

func (h sourceHeap) Len() int      { return len(h) }
func (h sourceHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *sourceHeap) Push(s any)   { *h = append(*h, s.(*source)) }

func (h sourceHeap) Less(i, j int) bool {
	a, b := h[i], h[j]
	switch {
	case (a.batch == 0) != (b.batch == 0):
		return a.batch == 0
	case a.rank != b.rank:
		return a.rank < b.rank
	}
	return a.whole[0].Partition < b.whole[0].Partition
}

func (h *sourceHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
