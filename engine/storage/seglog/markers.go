package seglog

import (
	"errors"
	"math"

	"cairn/engine/kafka/batch"
	"cairn/platform/clock"
	"cairn/platform/vfs"
)

// A transaction must be able to end on a full disk, or read_committed consumers are blocked
// forever. Its marker has two sources of space:
//
//  1. The active segment keeps space preallocated for the marker of each open transaction. No other
//     log or process can take that space. An append that would leave too little of it is rejected.
//  2. If preallocation does not guarantee space, as on a copy-on-write file system, markers may use
//     the directory's reserved space. They may also release more of its ballast files (preallocated
//     spare space) than internal topics may.

const (
	// markerBytes is the space preallocated for each open transaction. A marker has 78 bytes, and
	// the transaction coordinator may send it more than once.
	markerBytes = 256
	// blockBytes is the granularity of preallocation for markers.
	blockBytes = 4 << 10
	// ballastKeptFromMarkers is how many ballast files (preallocated spare space) transaction
	// markers must leave for checkpoints and deletions.
	ballastKeptFromMarkers = 2
)

// markerSpace keeps disk space for transaction markers, and decides which appends are still
// accepted on a nearly full disk. Only the goroutine that writes the log uses it.
type markerSpace struct {
	log  *Log
	open func() int // returns the number of open transactions
	end  int64      // position in the active .log file up to which preallocation has succeeded
}

// ReserveMarkers makes the log keep space preallocated for the markers of open transactions. The
// open callback returns the number of open transactions, and is called on the goroutine that writes
// the log.
func (l *Log) ReserveMarkers(open func() int) {
	l.markers.open = open
	if l.markers.openTransactions() > 0 && l.openWriter() == nil {
		_ = l.markers.hold(nil) // if this fails, markers can still use the directory's spare space (ballast)
		l.closeWriter()
	}
}

func (m *markerSpace) openTransactions() int {
	if m.open == nil {
		return 0
	}
	return m.open()
}

// hold preallocates space for b, and for the markers of the transactions that are open or may start
// in b. The writer must be open. The only error is vfs.ErrNoSpace.
func (m *markerSpace) hold(b []byte) error {
	l := m.log
	n := m.openTransactions()
	for s := batch.Scan(b); s.Next(); {
		if a := s.Header().Attributes; a.Transactional() && !a.Control() {
			n++
		}
	}
	need := l.tail.size + int64(len(b)) + int64(n)*markerBytes
	if n == 0 || need <= m.end {
		return nil
	}
	need = (need + blockBytes - 1) / blockBytes * blockBytes
	var err error
	// First try to preallocate up to l.reserved, then only what is needed. The space below
	// l.reserved may not really be allocated, because Log.preallocate ignores errors.
	for _, end := range [...]int64{max(need, l.reserved), need} {
		if err = l.writer.File().Preallocate(l.tail.size, end-l.tail.size); !errors.Is(err, vfs.ErrNoSpace) {
			m.end, l.reserved = end, max(l.reserved, end)
			return nil // an error other than ErrNoSpace is ignored; if it matters, the write fails too
		}
	}
	return err
}

// leadingMarkers returns the total size of the control batches at the start of b.
func leadingMarkers(b []byte) (n int) {
	for s := batch.Scan(b); s.Next() && s.Header().Attributes.Control(); {
		n += s.Header().Size()
	}
	return n
}

// endsTransactions reports whether b is needed to end transactions: it holds only markers, or this
// log is __transaction_state.
func (m *markerSpace) endsTransactions(b []byte) bool {
	l := m.log
	return l.cfg.TransactionState || leadingMarkers(b) == len(b)
}

// admit checks whether the device has space for an append. The leeway result is true if the append
// was granted reserved space because a transaction marker may follow it.
func (m *markerSpace) admit(b []byte, inSync bool) (leeway bool, err error) {
	l := m.log
	n := int64(len(b))
	switch {
	case m.endsTransactions(b):
		return false, l.dir.take(n, true)
	case l.cfg.Vital:
		return false, l.dir.takeVital(n)
	}
	err = l.dir.take(n, false)
	if errors.Is(err, ErrFull) && inSync && m.inTransaction(b) && l.dir.takeLeeway(n) {
		return true, nil
	}
	return false, err
}

func (m *markerSpace) inTransaction(b []byte) bool {
	s := batch.Scan(b)
	return m.openTransactions() > 0 || s.Next() && s.Header().Attributes.Transactional()
}

// AppendInSync is Append for a follower that has caught up with the high watermark. While a
// transaction is open, it lets records use part of the disk space that is reserved for a full disk.
// The reason is that the leader may have accepted records after the follower's disk filled up, and
// the follower must append those records before it can append the marker that ends the transaction.
func (l *Log) AppendInSync(now clock.Now, b []byte) (AppendInfo, error) {
	return l.append(now, b, true)
}

// rollOrStay is called when the first batch of b does not fit in the active segment. It rolls a new
// segment, and returns how many bytes of b to write next. On a full disk, transaction markers go
// into the old segment instead, because a roll needs space and would release the space preallocated
// for them.
func (m *markerSpace) rollOrStay(b []byte, now clock.Now, info *AppendInfo) (int, error) {
	l := m.log
	stays := m.mayStay(b)
	if stays && l.dir.short() {
		return len(b), nil
	}
	if err := l.rollFor(b, now); stays && errors.Is(err, ErrFull) {
		return len(b), nil
	} else if err != nil {
		return 0, err
	}
	info.Rolled = true
	info.StateDue = info.StateDue || !l.HasProducerState(l.tail.next)
	return l.fitting(b, now), nil
}

// mayStay reports whether b may be appended to a full active segment without a roll. That requires
// b to hold only transaction markers, whose relative offsets and file positions fit in 32 bits.
func (m *markerSpace) mayStay(b []byte) bool {
	l := m.log
	if leadingMarkers(b) != len(b) || l.tail.size+int64(len(b)) > math.MaxInt32 {
		return false
	}
	for s := batch.Scan(b); s.Next(); {
		if !l.tail.fits(s.Header().LastOffset()) {
			return false
		}
	}
	return true
}

// writeWithBallast is like Log.write. If b is needed to end transactions and the disk is full, it
// releases preallocated spare space (ballast) and retries.
func (m *markerSpace) writeWithBallast(b []byte, info *AppendInfo) error {
	l := m.log
	for {
		lacked := l.dir.ballast.Lacks()
		err := l.write(b, info)
		if !errors.Is(err, ErrFull) || !m.endsTransactions(b) {
			return err
		}
		if l.dir.ballast.Lacks() <= lacked && !l.dir.ballast.Release(ballastKeptFromMarkers) {
			return err
		}
	}
}
