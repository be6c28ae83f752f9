package kafkaserver

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/kafka/batch"
)

// With cairn.validate.compressed=false, most compressed batches are appended without a check (see
// trustsHeader). The period index needs their timestamps, so a server still decompresses such batches
// at a low rate. That covers the load of a typical site, and costs a busy server next to nothing.
const (
	timesBytesPerSecond = 1 << 20
	timesBurst          = 2 * time.Second
	timesBatchOverhead  = 1 << 10 // in bytes, for the setup of a decoder
	timesBatchBytesMax  = 256 << 10
)

// decompression limits how much a server decompresses.
type decompression struct {
	openers    chan *batch.Opener // pool of decompressors; its size limits concurrent decompression
	rebuilders sync.Pool          // of *batch.Rebuilder; only the holder of an opener takes one
	searchSlot chan struct{}      // lets one search of the period index read batches at a time
	// timesPaidAt is the monotonic time by which the rate allows what readTimesIfCheap has read.
	timesPaidAt atomic.Int64
}

func newDecompression() *decompression {
	d := &decompression{openers: make(chan *batch.Opener, openersMax), searchSlot: make(chan struct{}, 1)}
	d.rebuilders.New = func() any { return new(batch.Rebuilder) }
	for range openersMax {
		d.openers <- new(batch.Opener)
	}
	return d
}

// readTimesIfCheap returns the timestamps of a compressed batch's records. It returns none if the batch
// is invalid, the rate is exceeded, or it would have to wait.
func (d *decompression) readTimesIfCheap(h *batch.Header, b []byte, bytesMax int, now time.Duration) batch.Times {
	paidAt := max(time.Duration(d.timesPaidAt.Load()), now)
	if len(b) > timesBatchBytesMax || paidAt > now+timesBurst {
		return batch.Times{}
	}
	var opener *batch.Opener
	select {
	case opener = <-d.openers:
		defer func() { d.openers <- opener }()
	default:
		return batch.Times{}
	}
	records, err := opener.Records(h, b, bytesMax)
	cost := max(len(records), len(b)) + timesBatchOverhead
	if errors.Is(err, batch.ErrTooLarge) {
		cost = bytesMax
	}
	d.timesPaidAt.Store(int64(paidAt + time.Duration(cost)*time.Second/timesBytesPerSecond)) // a race only loses one charge
	var times batch.Times
	if err == nil {
		_, err = batch.CheckRecordsWithTimes(h, records, &times)
	}
	if err != nil {
		return batch.Times{}
	}
	return times
}
