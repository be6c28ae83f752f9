package seglog

import (
	"errors"
	"math"

	"cairn/engine/broker/batch"
	"cairn/platform/clock"
	"cairn/platform/vfs"
)

// A transaction must be able to end on a full device, or consumers of committed records wait for
// ever. Its marker has two sources of space:
//
//  1. The active segment keeps space preallocated for one marker of each open transaction. No other
//     log or process can take it. An append that would leave too little of it is refused.
//  2. Where that fails, as on a copy-on-write file system, markers may use the reserve, and more of
//     the ballast than vital logs may.

const (
	// markerBytes is what is preallocated for each open transaction. A marker has 78 bytes, and its
	// coordinator may send it more than once.
	markerBytes = 256
	// blockBytes is the unit in which that space is taken.
	blockBytes = 4 << 10
	// ballastKeptFromMarkers is how many pieces are left for checkpoints and deletions.
	ballastKeptFromMarkers = 2
)

// markerSpace decides which appends a nearly full device still takes. It is the owner's.
type markerSpace struct {
	log  *Log
	open func() int // see ReserveMarkers
	end  int64      // position in the active .log file up to which preallocation has succeeded
}

// ReserveMarkers has the log keep space for the markers of open transactions from now on. open
// counts them, on the owner's goroutine.
func (l *Log) ReserveMarkers(open func() int) {
	l.markers.open = open
	if l.markers.openTransactions() > 0 && l.openWriter() == nil {
		_ = l.markers.hold(nil) // the ballast remains
		l.closeWriter()
	}
}

func (m *markerSpace) openTransactions() int {
	if m.open == nil {
		return 0
	}
	return m.open()
}

// hold preallocates space for b, and behind it for the markers of the transactions that
// are open or may begin in b. The writer is open. The only error is vfs.ErrNoSpace.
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
	for _, end := range [...]int64{max(need, l.reserved), need} { // preallocate may have done it, or failed
		if err = l.writer.File().Preallocate(l.tail.size, end-l.tail.size); !errors.Is(err, vfs.ErrNoSpace) {
			m.end, l.reserved = end, max(l.reserved, end)
			return nil // other errors show in the write, if they matter
		}
	}
	return err
}

// leadingMarkers is how many bytes of b are control batches at its start.
func leadingMarkers(b []byte) (n int) {
	for s := batch.Scan(b); s.Next() && s.Header().Attributes.Control(); {
		n += s.Header().Size()
	}
	return n
}

// endsTransactions reports whether b is what transactions need to end.
func (m *markerSpace) endsTransactions(b []byte) bool {
	l := m.log
	return l.cfg.TransactionState || leadingMarkers(b) == len(b)
}

// admit decides whether the device has space for an append. leeway says that it is in the reserve.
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

// AppendInSync is Append for a follower that has all acknowledged records. Its leader may have taken
// more after this device was full, and markers come behind those. While a transaction is open, the
// records may therefore use a part of the reserve.
func (l *Log) AppendInSync(now clock.Now, b []byte) (AppendInfo, error) {
	return l.append(now, b, true)
}

// rollOrStay begins the segment that is due for b, and returns how many bytes of b go into it. On a
// full device markers stay in the active segment: a roll needs space, and gives up what was
// preallocated.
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

// mayStay reports whether b is markers that the active segment can address.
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

// writeWithBallast is write. What ends transactions gets ballast until it has space.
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
