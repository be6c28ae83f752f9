// Package share holds the delivery state of one share-partition: which records of a partition the
// members of a share group have acquired, released or finished (KIP-932). The rules follow Kafka
// 4.3's SharePartition.
//
// The package is pure: it has no I/O, clock, goroutine or lock. Package shareserver drives it.
package share

import (
	"slices"
	"sort"
	"time"
)

// InFlightMax is the most offsets in flight. share.partition.max.record.locks is a soft limit,
// which a large batch may exceed. This hard limit bounds the size of a State.
const InFlightMax = 12_000

// status is the delivery state of a record. The values are stored.
type status uint8

const (
	available status = iota
	finished         // accepted or archived
	rejected         // waits for its dead letter
	exhausted        // reached the delivery limit, and waits for its dead letter
	acquired         // never stored
)

// Rules holds the group settings that affect delivery.
type Rules struct {
	Lock                    time.Duration
	DeliveriesMax, LocksMax int
	Renew, DeadLetters      bool
}

// Counts holds numbers of offsets by what has happened to them.
type Counts struct {
	Delivered, Accepted, Released, Rejected, TimedOut int64
	// Exhausted offsets were archived at the delivery limit without a dead letter.
	Exhausted int64
	// Discarded offsets were rejected, and archived without a dead letter.
	Discarded int64
	// DeadLettered offsets were archived with a dead letter.
	DeadLettered int64
	// Expired offsets were removed from the log while they waited for delivery.
	Expired int64
	// Skipped offsets precede the offset at which the group began. The caller counts them.
	Skipped int64
	// Missing offsets were in the log's range, but had no record when their turn came.
	Missing int64
}

// unit is a range of offsets that was first acquired together, which Kafka calls an in-flight
// batch. It is delivered again as a whole. The zero value is for records whose unit is unknown.
type unit struct{ first, end int64 }

// delivery is what the records of a run have in common.
type delivery struct {
	unit     unit
	member   string // set only while acquired, as is deadline
	deadline time.Duration
	count    int16
	status   status
}

// run is the offsets from first up to, but excluding, end.
type run struct {
	first, end int64
	delivery
}

func (r *run) size() int64 { return r.end - r.first }

// runBytes is the memory of a run.
const runBytes = 64

// Window holds the records in flight. All records before it are finished, and none after it has
// been delivered.
type Window struct {
	// The caller may replace Rules and reset Counts at any time.
	Rules  Rules
	Counts Counts

	start, end int64
	// runs covers start to end without gaps. Between calls, adjacent runs differ and the first is
	// not finished.
	runs    []run
	version uint64
	// sparseEnd follows all offsets that Acquire has found without a record. A later Gap is a marker.
	sparseEnd int64
}

// Version returns a number that increases whenever the State changes.
func (w *Window) Version() uint64 { return w.version }

// End returns the offset after all records that were delivered or finished.
func (w *Window) End() int64 { return w.end }

// Bytes estimates the window's memory use.
func (w *Window) Bytes() int64 { return int64(cap(w.runs)) * runBytes }

// Deadline returns the time at which the next acquisition lock expires, or 0.
func (w *Window) Deadline() (at time.Duration) {
	for i := range w.runs {
		if r := &w.runs[i]; r.status == acquired && (at == 0 || r.deadline < at) {
			at = r.deadline
		}
	}
	return at
}

// Blocker returns the oldest unfinished record and the member that holds it, if the limit on
// records in flight allows no delivery until that record is finished. Otherwise member is empty.
func (w *Window) Blocker() (offset int64, member string) {
	if len(w.runs) == 0 || w.end-w.start < int64(w.Rules.LocksMax) || w.firstAvailable() < w.end {
		return 0, ""
	}
	return w.start, w.runs[0].member
}

// Expire releases the records whose acquisition locks have expired.
func (w *Window) Expire(now time.Duration) {
	w.Counts.TimedOut += w.releaseIf(func(r *run) bool { return r.deadline <= now })
}

// Release releases all records that a member has acquired.
func (w *Window) Release(member string) {
	w.Counts.Released += w.releaseIf(func(r *run) bool { return r.member == member })
}

// Trim finishes the records before the log start offset, if any of them waits for delivery.
// Those that wait for a dead letter still get one.
func (w *Window) Trim(logStart int64) {
	if logStart > w.firstAvailable() {
		w.Counts.Expired += w.skip(w.start, logStart, available)
		w.skip(w.start, logStart, acquired)
		w.tidy()
	}
}

// Truncate forgets the offsets from logEnd on, which the log has lost and will use for other
// records. A negative logEnd means that no loss is known.
func (w *Window) Truncate(logEnd int64) {
	if 0 <= logEnd && logEnd < w.end {
		i := w.split(logEnd)
		w.runs, w.start, w.end = w.runs[:i], min(w.start, logEnd), logEnd
		w.version++
	}
}

func (w *Window) releaseIf(chosen func(*run) bool) (n int64) {
	for i := range w.runs {
		if r := &w.runs[i]; r.status == acquired && chosen(r) {
			n += r.size()
			w.release(r)
		}
	}
	w.tidy()
	return n
}

func (w *Window) release(r *run) {
	switch {
	case int(r.count) < w.Rules.DeliveriesMax:
		w.set(r, available)
	case w.Rules.DeadLetters:
		w.set(r, exhausted)
	default:
		w.Counts.Exhausted += r.size()
		w.set(r, finished)
	}
}

// set gives a run any status but acquired.
func (w *Window) set(r *run, s status) {
	if r.delivery = (delivery{unit: r.unit, count: r.count, status: s}); s == finished {
		r.delivery = delivery{status: s}
	}
	w.version++
}

// skip finishes the offsets of a range that have the given status, and returns their number.
func (w *Window) skip(first, end int64, s status) (n int64) {
	w.extend(end)
	runs := w.cut(first, end)
	for i := range runs {
		if r := &runs[i]; r.status == s {
			n += r.size()
			w.set(r, finished)
		}
	}
	return n
}

// extend adds the offsets up to end as one available unit.
func (w *Window) extend(end int64) {
	if end > w.end {
		w.runs = append(w.runs, run{w.end, end, delivery{unit: unit{w.end, end}}})
		w.end = end
	}
}

// find returns the index of the first run that ends after offset.
func (w *Window) find(offset int64) int {
	return sort.Search(len(w.runs), func(i int) bool { return w.runs[i].end > offset })
}

// split is like find, but first makes a run begin at offset if the window contains it.
func (w *Window) split(offset int64) int {
	i := w.find(offset)
	if i == len(w.runs) || w.runs[i].first >= offset {
		return i
	}
	w.runs = slices.Insert(w.runs, i, w.runs[i])
	w.runs[i].end, w.runs[i+1].first = offset, offset
	return i + 1
}

// cut returns the runs that cover exactly the window's part of a range. They are valid until the
// next change of w.runs.
func (w *Window) cut(first, end int64) []run {
	i := w.split(first)
	j := w.split(max(first, end))
	return w.runs[i:j]
}

// tidy merges equal runs, and moves the start past finished ones.
func (w *Window) tidy() {
	kept := w.runs[:0]
	for _, r := range w.runs {
		switch n := len(kept); {
		case n == 0 && r.status == finished:
			w.start = r.end
		case n > 0 && kept[n-1].delivery == r.delivery:
			kept[n-1].end = r.end
		default:
			kept = append(kept, r)
		}
	}
	if w.runs = kept; cap(kept) > 4*len(kept)+8 {
		w.runs = append([]run(nil), kept...)
	}
}
