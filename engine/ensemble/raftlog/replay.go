package raftlog

import (
	"bytes"
	"fmt"
)

// replay rebuilds raft's state from log records. An entry replaces all earlier entries with the
// same or a higher index. For other record types, the newest record wins.
type replay struct {
	entries   []Entry // the entries so far, without gaps
	base      uint64  // index preceding entries[0]; 0 if unknown
	hardState HardState
	confState ConfState // the log's initial membership
	marker    SnapshotID
	promises  Promises
	records   uint64
	// floating is true while the base field is only a guess. That happens if the log's first
	// segments were deleted, and the replay meets a snapshot marker record before any entry. The
	// replay then takes base from that snapshot. But the deleted segments may have held entries
	// after the snapshot, so the next entry determines where the log really starts.
	floating bool
	fronted  bool // no segments were deleted: the log starts with record 1
	// unmarked is true if the restored snapshot supersedes the log's entries (see replacedBy), but
	// the log has no marker record that says so.
	unmarked bool
}

// add replays one record. It copies the payload, so that the segment's buffer can be freed.
func (r *replay) add(f frame) error {
	if r.records++; r.records == 1 {
		r.fronted = f.seq == 1
	}
	switch f.kind {
	case kindEntry:
		return r.addEntry(f)
	case kindHardState:
		if len(f.payload) != 8 {
			return fmt.Errorf("invalid hard state length %d", len(f.payload))
		}
		vote := uint64(0)
		for _, b := range f.payload {
			vote = vote<<8 | uint64(b)
		}
		r.hardState = HardState{Term: f.term, Vote: vote, Commit: f.index}
	case kindConfState:
		c, err := decodeConfState(f.payload)
		if err != nil {
			return err
		}
		r.confState = c
	case kindMarker:
		if f.index == 0 {
			r.promises = decodePromises(f.payload)
			break
		}
		r.addMarker(SnapshotID{Index: f.index, Term: f.term})
	}
	return nil
}

func (r *replay) addEntry(f frame) error {
	if f.index == 0 {
		return fmt.Errorf("entry has the invalid index 0")
	}
	if len(r.entries) == 0 && (r.base == 0 || r.floating && f.index > r.base) {
		r.base = f.index - 1
	}
	r.floating = false
	last := r.base + uint64(len(r.entries))
	switch {
	case f.index > last+1:
		return fmt.Errorf("gap in the log: entry %d follows entry %d", f.index, last)
	case f.index <= r.base:
		// This entry's index is lower than that of every entry replayed so far. A later record
		// overwrites all entries from its index on, so it replaces all of them.
		r.entries, r.base = r.entries[:0], f.index-1
	default:
		r.entries = r.entries[:f.index-r.base-1]
	}
	e := Entry{Index: f.index, Term: f.term, Type: f.sub, Data: bytes.Clone(f.payload)}
	r.entries = append(r.entries, e)
	return nil
}

// addMarker replays a marker, the record that says that a snapshot was saved. If that snapshot is
// beyond the log's end or conflicts with the log, the entries replayed so far are discarded.
func (r *replay) addMarker(m SnapshotID) {
	if m.Index >= r.marker.Index {
		r.marker = m
	}
	if r.replacedBy(m) {
		r.floating = r.floating || r.base == 0 && len(r.entries) == 0 && !r.fronted
		r.entries, r.base = r.entries[:0], m.Index
	}
}

// replacedBy reports whether snapshot s supersedes all the entries replayed so far, so that they
// must be discarded. That is true of a snapshot from the leader in two cases:
//
//   - The snapshot's index is beyond the end of the log.
//   - The log has an entry at the snapshot's index, but with a different term than the snapshot.
func (r *replay) replacedBy(s SnapshotID) bool {
	at := s.Index - r.base - 1
	return s.Index > r.base && (at >= uint64(len(r.entries)) || r.entries[at].Term != s.Term)
}

// committed returns the last committed entry. It is zero if the records do not have that entry.
func (r *replay) committed() EntryID {
	id := EntryID{Index: r.hardState.Commit}
	switch at := id.Index - r.base - 1; {
	case id.Index > r.base && at < uint64(len(r.entries)):
		id.Term = r.entries[at].Term
	case id.Index == r.marker.Index:
		id.Term = r.marker.Term
	default:
		return EntryID{}
	}
	return id
}

// after returns the entries that follow index, and reports whether they are complete: they must
// start directly after index, and reach at least the commit index.
func (r *replay) after(index uint64) ([]Entry, bool) {
	last := r.base + uint64(len(r.entries))
	switch {
	case r.base > index || r.hardState.Commit > max(index, last):
		return nil, false
	case last <= index:
		return nil, true
	}
	return r.entries[index-r.base:], true
}
