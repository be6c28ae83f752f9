package share

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// The acknowledgement types of the protocol.
const (
	Gap int8 = iota // the offset has no record for the application
	Accept
	Release
	Reject
	Renew // extends the acquisition lock (KIP-1222)

	unattempted // a Release whose delivery does not count; not in the protocol
)

// Acknowledgement covers a range of offsets, including Last. It has one type for all offsets, or
// one for each.
type Acknowledgement struct {
	First, Last int64
	Types       []int8
}

// WellFormed reports whether acknowledgements are in order and have valid types. The renews
// argument is the request's IsRenewAck field.
func WellFormed(all []Acknowledgement, renews bool) bool {
	invalid := func(t int8) bool { return t < Gap || t > Renew || t == Renew && !renews }
	previous := int64(-1)
	for _, a := range all {
		n := int64(len(a.Types))
		if a.First > a.Last || a.First < previous || n == 0 || n > 1 && a.Last-a.First != n-1 || slices.ContainsFunc(a.Types, invalid) {
			return false
		}
		previous = a.Last
	}
	return true
}

// MarkUnattempted changes the releases among well-formed acknowledgements, so that their deliveries
// do not count toward the delivery limit.
func MarkUnattempted(all []Acknowledgement) {
	for _, a := range all {
		for i, t := range a.Types {
			if t == Release {
				a.Types[i] = unattempted
			}
		}
	}
}

// Acknowledge applies all of a member's well-formed acknowledgements, or none. It ignores offsets
// before the start offset. The string explains the error.
func (w *Window) Acknowledge(now time.Duration, member string, all []Acknowledgement) (*kerr.Error, string) {
	previous := int64(-1)
	for _, a := range all {
		if a.Last < w.start {
			continue
		}
		if err, why := w.check(member, a); err != nil {
			return err, why
		}
		if a.First == previous && a.First >= w.start {
			return kerr.InvalidRecordState, "The request acknowledges an offset twice."
		}
		previous = a.Last
	}
	for _, a := range all {
		first := a.First
		for i, t := range a.Types {
			if i == len(a.Types)-1 {
				w.apply(now, first, a.Last+1, t)
			} else if end := a.First + int64(i) + 1; t != a.Types[i+1] {
				w.apply(now, first, end, t)
				first = end
			}
		}
	}
	w.tidy()
	return nil, ""
}

func (w *Window) check(member string, a Acknowledgement) (*kerr.Error, string) {
	const notAcquired = "The member has not acquired the record, or its acquisition lock has expired."
	switch {
	case len(w.runs) == 0:
		return kerr.InvalidRecordState, notAcquired
	case a.Last >= w.end:
		return kerr.InvalidRequest, "The acknowledged offsets are past the acquired records."
	case !w.Rules.Renew && slices.Contains(a.Types, Renew):
		return kerr.InvalidRecordState, "The group has share.renew.acknowledge.enable=false."
	}
	for _, r := range w.runs[w.find(a.First) : w.find(a.Last)+1] {
		if r.status != acquired || r.member != member {
			return kerr.InvalidRecordState, notAcquired
		}
	}
	return nil, ""
}

func (w *Window) apply(now time.Duration, first, end int64, t int8) {
	runs := w.cut(first, end)
	for i := range runs {
		switch r := &runs[i]; t {
		case Gap:
			w.Counts.Missing += max(min(r.end, w.sparseEnd)-r.first, 0)
			w.set(r, finished)
		case Accept:
			w.Counts.Accepted += r.size()
			w.set(r, finished)
		case Release:
			w.Counts.Released += r.size()
			w.release(r)
		case unattempted:
			w.Counts.Released += r.size()
			r.count--
			w.set(r, available)
		case Reject:
			if w.Counts.Rejected += r.size(); w.Rules.DeadLetters {
				w.set(r, rejected)
			} else {
				w.Counts.Discarded += r.size()
				w.set(r, finished)
			}
		case Renew:
			r.deadline = now + w.Rules.Lock
		}
	}
}

// Dead is a range of records that wait for their dead letters.
type Dead struct {
	Range
	// Rejected is false if the records have reached the delivery limit.
	Rejected bool
}

// Dead returns the records that wait for their dead letters, in order.
func (w *Window) Dead() (all []Dead) {
	for i := range w.runs {
		if r := &w.runs[i]; r.status == rejected || r.status == exhausted {
			all = append(all, Dead{Range{r.first, r.end - 1, r.count}, r.status == rejected})
		}
	}
	return all
}

// Archive finishes records that Dead has returned. The written argument is false if they got no
// dead letters, because the group no longer has a dead-letter topic.
func (w *Window) Archive(all []Dead, written bool) {
	for _, d := range all {
		rejections := w.skip(d.First, d.Last+1, rejected)
		failures := w.skip(d.First, d.Last+1, exhausted)
		if written {
			w.Counts.DeadLettered += rejections + failures
		} else {
			w.Counts.Discarded += rejections
			w.Counts.Exhausted += failures
		}
	}
	w.tidy()
}
