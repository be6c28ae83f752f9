// Package alert decides when a finding opens and resolves for one notification target, and which
// node tells the target.
//
// The nodes need no quorum for that. Each keeps a Book, and merges the books of the nodes that it
// can reach. A Tracker turns their observations into changes of the book.
//
// The package is pure: it does no I/O, reads no clock and starts no goroutine.
package alert

import (
	"cmp"
	"maps"
	"slices"
	"sort"
	"time"

	"cairn/engine/control/doctor"
)

const (
	// EntriesMax limits the findings of a book that are open or unsent, and also the settled ones.
	EntriesMax = 1024
	// A book keeps its settledMin latest settled entries, and further ones for settledSeconds
	// before the latest. Forgetting one too early would let another node's older copy be sent
	// again.
	settledMin     = 256
	settledSeconds = 7 * 24 * 60 * 60
)

// State is the latest event of a finding.
type State string

// The states.
const (
	Opened   State = "opened"
	Worsened State = "worsened"
	Resolved State = "resolved"
)

// Entry is what a target has been told about one finding, or has yet to be told.
type Entry struct {
	Problem
	State State `json:"state"`
	// Serial counts the finding's events, and Sent means that the target has accepted the latest.
	Serial int64 `json:"serial"`
	Sent   bool  `json:"sent,omitempty"`
	// Missed means that the finding resolved before the target had accepted its opening.
	Missed bool `json:"missed,omitempty"`
	// Author is the node that recorded the event, and Time is its clock in Unix seconds.
	Author int32 `json:"author"`
	Time   int64 `json:"time"`
	// Witness is the only node that showed the finding, or 0 if any node can tell that it has ended.
	Witness int32 `json:"witness,omitempty"`
	// Flaps counts how often the finding has returned within a day of resolving.
	Flaps int `json:"flaps,omitempty"`
}

// settled reports whether the entry only remains to overrule older copies.
func (e Entry) settled() bool { return e.State == Resolved && e.Sent }

// dayOld is also true after a large step of the clock, which then costs at most one message.
func (e Entry) dayOld(wall time.Time) bool {
	return wall.Sub(time.Unix(e.Time, 0)).Abs() >= 24*time.Hour
}

// supersedes orders the versions of an entry in the same way on all nodes.
func (e Entry) supersedes(other Entry) bool {
	return cmp.Or(
		cmp.Compare(e.Serial, other.Serial), compareBool(e.Sent, other.Sent),
		cmp.Compare(other.Author, e.Author), cmp.Compare(e.Time, other.Time),
	) > 0
}

// Book has one target's entries, by Problem.Key. It is immutable.
type Book map[string]Entry

// Merged returns the later version of each entry in the two books.
func (b Book) Merged(other Book) Book {
	var merged Book // most merges change nothing, and need no copy
	for key, e := range other {
		if !e.supersedes(b[key]) {
			continue
		}
		if merged == nil {
			merged = make(Book, len(b))
			maps.Copy(merged, b)
		}
		merged[key] = e
	}
	if merged == nil {
		return b
	}
	merged.forget()
	return merged
}

// forget deletes the oldest settled entries of a book that is not shared yet.
func (b Book) forget() {
	settled := b.selected(Entry.settled)
	sort.SliceStable(settled, func(i, j int) bool { return settled[i].Time > settled[j].Time })
	for i, e := range settled {
		if i >= EntriesMax || (i >= settledMin && settled[0].Time-e.Time > settledSeconds) {
			delete(b, e.Key())
		}
	}
}

// Open returns the findings that have not resolved.
func (b Book) Open() []Entry { return b.selected(func(e Entry) bool { return e.State != Resolved }) }

// Unsent returns the events that the target has not accepted, the most urgent first.
func (b Book) Unsent() []Entry { return b.selected(func(e Entry) bool { return !e.Sent }) }

// remaining returns how many further findings may open.
func (b Book) remaining() int {
	remaining := EntriesMax
	for _, e := range b {
		if !e.settled() && e.Code != codeOverflow {
			remaining--
		}
	}
	return remaining
}

// Delivered returns the changes that mark events as sent.
func Delivered(events []Entry) Book {
	changes := Book{}
	for _, e := range events {
		if e.Sent = true; e.settled() {
			e.Text = ""
		}
		changes[e.Key()] = e
	}
	return changes
}

func (b Book) selected(keep func(Entry) bool) (list []Entry) {
	for _, e := range b {
		if keep(e) {
			list = append(list, e)
		}
	}
	slices.SortFunc(list, func(a, b Entry) int {
		return cmp.Or(
			compareBool(a.State == Resolved, b.State == Resolved),
			compareBool(a.Grade != doctor.Bad, b.Grade != doctor.Bad), cmp.Compare(a.Code, b.Code), cmp.Compare(a.Subject, b.Subject),
		)
	})
	return list
}

// compareBool orders false before true.
func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}
