package seglog

import (
	"math"
	"sync"
	"sync/atomic"
)

// summaryFanout is how many blocks of a transaction index make a group in its summary.
const summaryFanout = 64

// abortSummary holds, for each block of entries in a transaction index, the lowest first offset of
// those transactions. It lets a look-up skip blocks in which no transaction began early enough. The
// summary is kept only in memory, takes 8 bytes per 120 entries, and is filled by the first look-up
// that encounters a long transaction.
type abortSummary struct {
	// absent means that a look-up found no index. That holds while segmentFiles.rows is 0.
	absent atomic.Bool

	// first is 1 plus the lowest first offset of any transaction in the index. It is 0 until the
	// segment is sealed and all rows have been read.
	first atomic.Uint64

	mu     sync.Mutex // protects blocks and groups; held while rows are read to extend them
	blocks []int64    // lowest first offset in each block; for the active segment, only full blocks
	groups []int64    // lowest first offset in each group of summaryFanout blocks
}

// abortSummary returns the summary of the transaction index, which may still be empty.
func (f *segmentFiles) abortSummary() *abortSummary {
	for {
		if s := f.aborts.Load(); s != nil {
			return s
		}
		f.aborts.CompareAndSwap(nil, new(abortSummary))
	}
}

// forgetAborted drops the summary of the transaction index. It is called after any change to the
// index, except an append in the active segment. A running look-up keeps filling the old summary,
// which later look-ups do not use.
func (f *segmentFiles) forgetAborted() { f.aborts.Store(nil) }

func (s *abortSummary) seal(first int64) { s.first.Store(uint64(first) + 1) }

// firstOfAll returns the lowest first offset of any transaction in the index, or -1 if it is not
// known.
func (s *abortSummary) firstOfAll() int64 { return int64(s.first.Load() - 1) }

// nextBefore returns the first block, starting at the given block, that may hold a transaction
// which began before offset. If there is none, the result is beyond the last block.
func (x *txnIndex) nextBefore(block, offset int64) (int64, error) {
	s := x.summary
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := x.summarize(); err != nil {
		return 0, err
	}
	for n := int64(len(s.blocks)); block < n && s.blocks[block] >= offset; {
		if group := block / summaryFanout; s.groups[group] >= offset {
			block = min((group+1)*summaryFanout, n)
		} else {
			block++
		}
	}
	return block, nil
}

// summarize adds the missing blocks to the summary. The caller holds the summary's mutex.
func (x *txnIndex) summarize() error {
	s, n := x.summary, x.rows/abortedPerBlock
	if x.sealed {
		n = x.blocks()
	}
	for block := int64(len(s.blocks)); block < n; block++ {
		first := int64(math.MaxInt64)
		if err := x.each(block, func(a AbortedTxn) { first = min(first, a.FirstOffset) }); err != nil {
			return err
		}
		if block%summaryFanout == 0 {
			s.groups = append(s.groups, first)
		}
		s.blocks = append(s.blocks, first)
		s.groups[block/summaryFanout] = min(s.groups[block/summaryFanout], first)
	}
	if x.sealed && s.firstOfAll() < 0 {
		first := int64(math.MaxInt64)
		for _, g := range s.groups {
			first = min(first, g)
		}
		s.seal(first)
	}
	return nil
}
