package reader

import "cairn/engine/kafka/batch"

// A broker cuts a fetch response at the requested size, usually inside a batch, and sends that batch
// again in the next response. Only the first batch is always whole (KIP-74). So a request for one byte
// wastes nothing, but costs a round trip for each batch. The pure rules in this file choose between the
// two. Whatever the batches' sizes, they waste at most 1/wasteShare of the bytes, plus two responses.
const (
	wasteShare = 16
	oneBatch   = 1
	// probeBytes is requested while little is known about the batches.
	probeBytes = 16 << 10
)

// sizes describes the batches of a partition's last response.
type sizes struct {
	largest int
	// steady means that they were all about as large as the largest of the response before.
	steady bool
}

// thrift is the balance of a link: the bytes that it may still waste.
type thrift struct{ credit int }

// limit returns how many bytes to request of a partition.
func (t *thrift) limit(s sizes, budget int) int {
	switch {
	case t.credit < -budget:
		return oneBatch
	case s.largest == 0, t.credit < 0 && s.largest <= budget/(2*wasteShare):
		return min(max(2*wasteShare*s.largest, probeBytes), budget)
	case t.credit >= 0 && (s.steady || s.largest <= 2*budget/wasteShare):
		return max(budget-budget%s.largest, oneBatch)
	}
	return oneBatch
}

// observe accounts for a partition's part of a response.
func (t *thrift) observe(s *sizes, data []byte, budget int) {
	if len(data) == 0 {
		return
	}
	smallest, largest, scan := s.largest, 0, batch.Scan(data)
	for scan.Next() {
		smallest, largest = min(smallest, scan.Header().Size()), max(largest, scan.Header().Size())
	}
	if cut, err := batch.Parse(data[scan.Position():]); err == nil {
		largest = max(largest, cut.Size())
	}
	*s = sizes{largest, max(largest, s.largest)-smallest <= largest/(2*wasteShare)}
	t.credit = min(t.credit+scan.Position()/wasteShare, max(t.credit, budget)) - scan.Tail()
}
