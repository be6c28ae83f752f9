package share

import (
	"encoding/binary"
	"errors"
)

// State is the stored form of a Window. It omits acquisitions, as Kafka does: after a change of
// leader, an acquired record is available, and that delivery does not count.
//
//	state  start offset uvarint | run...
//	run    length uvarint | delivery count (6 bits), status (2 bits)
//
// The statuses are 0 available, 1 finished, and two that wait for a dead letter: 2 rejected and 3
// at the delivery limit. A State is immutable.
type State []byte

const (
	// OffsetMax is the highest offset in a State. It keeps sums of offsets from overflowing.
	OffsetMax = 1 << 62
	// stateBytesMax allows a run for each offset in flight.
	stateBytesMax = 2*InFlightMax + 1024
	countMax      = 32 // Kafka allows delivery limits up to 25
)

// ErrState means that a State is malformed.
var ErrState = errors.New("malformed share-partition state")

// StartAt returns the state of a share-partition with no records in flight.
func StartAt(offset int64) State { return binary.AppendUvarint(nil, uint64(offset)) }

// State returns what must be stored of the window.
func (w *Window) State() State {
	s := StartAt(w.start)
	var length int64
	var tag byte
	flush := func() {
		if length > 0 {
			s = append(binary.AppendUvarint(s, uint64(length)), tag)
		}
	}
	for _, r := range w.runs {
		if r.status == acquired {
			r.status, r.count = available, r.count-1
		}
		if next := byte(min(r.count, countMax))<<2 | byte(r.status); next != tag {
			flush()
			length, tag = 0, next
		}
		length += r.size()
	}
	if tag != 0 { // records that were never delivered need no final run
		flush()
	}
	return s
}

// Restore returns the window that a state describes, or ErrState.
func Restore(s State) (*Window, error) {
	w := new(Window)
	start, err := s.walk(func(r run) { w.runs, w.end = append(w.runs, r), r.end })
	if err != nil {
		return nil, err
	}
	w.start, w.end = start, max(start, w.end)
	w.tidy()
	return w, nil
}

// Start validates the state and returns its start offset.
func (s State) Start() (int64, error) { return s.walk(func(run) {}) }

// Lag returns the number of unfinished offsets in a log with the given bounds (KIP-1226).
func (s State) Lag(logStart, logEnd int64) int64 {
	var done int64
	start, _ := s.walk(func(r run) { // stored states have been validated
		if r.status == finished {
			done += max(min(r.end, logEnd)-max(r.first, logStart), 0)
		}
	})
	return max(logEnd-max(start, logStart)-done, 0)
}

// Finished returns the number of finished offsets, including all before the start offset.
func (s State) Finished() int64 { return OffsetMax - s.Lag(0, OffsetMax) }

// Truncated returns the state after Window.Truncate.
func (s State) Truncated(logEnd int64) State {
	w, err := Restore(s)
	if err != nil {
		return s
	}
	w.Truncate(logEnd)
	return w.State()
}

// NeedsLeader reports whether dead letters are due, or Window.Trim would change the state.
func (s State) NeedsLeader(logStart int64) bool {
	w, err := Restore(s)
	return err == nil && (logStart > w.firstAvailable() || len(w.Dead()) > 0)
}

func (s State) walk(visit func(run)) (int64, error) {
	start, n := binary.Uvarint(s)
	if n <= 0 || start > OffsetMax || len(s) > stateBytesMax {
		return -1, ErrState
	}
	var unfinished uint64
	for at, rest := start, s[n:]; len(rest) > 0; {
		length, n := binary.Uvarint(rest)
		if n <= 0 || n == len(rest) || length == 0 || length > OffsetMax-at {
			return -1, ErrState
		}
		d := delivery{count: int16(rest[n] >> 2), status: status(rest[n] & 3)}
		if d.status != finished {
			unfinished += length
		}
		if d.count > countMax || unfinished > InFlightMax {
			return -1, ErrState
		}
		visit(run{int64(at), int64(at + length), d})
		at, rest = at+length, rest[n+1:]
	}
	return int64(start), nil
}
