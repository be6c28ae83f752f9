package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"path"
	"slices"

	"cairn/engine/storage/damage"
	"cairn/engine/storage/quarantine"
)

// ErrUnsalvageable means that the intact records are not enough to determine the log's contents.
var ErrUnsalvageable = errors.New("the log cannot be rebuilt")

// Salvage rebuilds a log that Open rejects as corrupt, with the same term, vote and last entry as
// before. It follows protocol-aware recovery (Alagappan et al., FAST 2018). A gap is a run of
// corrupt or missing records.
//
//  1. The records after the last gap give the hard state and the end of the log.
//  2. Working backwards, the entries before the first known entry are taken from the intact records
//     between the gaps, or from another node, whose log may have gaps too.
//  3. Once the entries reach the newest valid snapshot, Commit replaces the segments.
//
// No segment is changed until Commit. A Salvage is not safe for concurrent use.
type Salvage struct {
	log      *Log // not open; used only for its paths and repair reports
	gaps     []*CorruptError
	nextSeq  uint64
	snapshot uint64          // index of the newest valid snapshot; 0 if there is none
	marked   map[uint64]bool // snapshot indexes that have an intact marker record
	conf     *ConfState      // the initial membership, if its record is intact
	hard     HardState
	entries  []Entry // contiguous up to the end of the log; never empty
}

// NewSalvage reads a corrupt log. It returns ErrUnsalvageable if even other nodes' entries cannot
// repair it.
func NewSalvage(cfg Config, deps Deps) (*Salvage, error) {
	s := &Salvage{log: newLog(cfg, deps), marked: map[uint64]bool{}}
	err := s.read()
	if errors.Is(err, ErrCorrupt) {
		err = fmt.Errorf("%w: %w", ErrUnsalvageable, err)
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

func (s *Salvage) read() (err error) {
	var run replay
	var hasHardState bool
	var invalid error
	scan := scanner{fs: s.log.deps.FS, dir: s.log.walDir}
	scan.gap = func(at *CorruptError) {
		run, hasHardState = replay{}, false
		if !slices.ContainsFunc(s.gaps, func(g *CorruptError) bool { return g.File == at.File }) {
			s.gaps = append(s.gaps, at)
		}
	}
	scan.visit = func(f frame) bool {
		invalid = run.add(f)
		switch f.kind {
		case kindHardState:
			hasHardState = true
		case kindMarker:
			s.marked[f.index] = true
		case kindConfState:
			s.conf = new(run.confState)
		}
		return invalid == nil
	}
	if err := scan.run(); err != nil {
		return err
	}
	if s.snapshot, err = s.log.correctSnapshots(); err != nil {
		return err
	}
	s.nextSeq, s.hard, s.entries = scan.next, run.hardState, run.entries
	switch {
	case invalid != nil:
		return fmt.Errorf("%w: %w", ErrUnsalvageable, invalid)
	case s.snapshot == 0 && s.conf == nil:
		return fmt.Errorf("%w: there is no valid snapshot, and the log's first record is lost", ErrUnsalvageable)
	case !hasHardState || len(s.entries) == 0:
		return fmt.Errorf("%w: this node's latest vote or last log entry may be among the lost records", ErrUnsalvageable)
	case s.hard.Commit > max(s.snapshot, s.entries[len(s.entries)-1].Index):
		return fmt.Errorf("%w: the log ends before its commit index %d", ErrUnsalvageable, s.hard.Commit)
	}
	return s.extend()
}

// extend prepends as many missing entries as the log's own intact records provide.
func (s *Salvage) extend() error {
	for first, missing := s.Missing(); missing; first, missing = s.Missing() {
		before, err := predecessors(s.log.deps.FS, s.log.walDir, first, segmentBytesMax/2)
		if err != nil || len(before) == 0 {
			return err
		}
		s.entries = slices.Concat(before, s.entries)
	}
	return nil
}

// Missing returns the earliest entry that has been recovered so far. The entries before it are
// needed next. The second result is false if no more entries are needed.
//
// Normally the entries must reach back to just after the newest valid snapshot. But if the log has
// no marker record for that snapshot, the snapshot may have come from the leader just before a
// crash, and may conflict with the log. The entries must then include the snapshot's last entry, so
// that Open can compare the two terms.
func (s *Salvage) Missing() (before EntryID, missing bool) {
	first := &s.entries[0]
	complete := first.Index <= max(s.snapshot, 1) || s.marked[s.snapshot] && first.Index == s.snapshot+1
	return EntryID{first.Index, first.Term}, !complete
}

// Supply adds entries from another node of the same ensemble. The argument is what Predecessors
// returned on that node for the entry that Salvage.Missing named.
func (s *Salvage) Supply(b []byte) error {
	before, err := decodeEntries(b)
	if err != nil {
		return fmt.Errorf("decode the entries from another node: %w", err)
	}
	first := &s.entries[0]
	if n := len(before); n == 0 || before[n-1].Index+1 != first.Index || before[n-1].Term > first.Term {
		return fmt.Errorf("another node sent entries (count %d) that do not end directly before entry %d of term %d, the earliest entry recovered from this node's corrupt log", n, first.Index, first.Term)
	}
	s.entries = slices.Concat(before, s.entries)
	return s.extend()
}

// decodeEntries decodes records that hold contiguous entries.
func decodeEntries(b []byte) (entries []Entry, err error) {
	for len(b) > 0 {
		f, n, err := decodeRecord(b)
		if err != nil {
			return nil, err
		}
		if last := len(entries) - 1; f.kind != kindEntry || f.index == 0 || last >= 0 && (f.index != entries[last].Index+1 || f.term < entries[last].Term) {
			return nil, fmt.Errorf("a record of type %d with index %d and term %d is out of order", f.kind, f.index, f.term)
		}
		entries, b = append(entries, Entry{Index: f.index, Term: f.term, Type: f.sub, Data: bytes.Clone(f.payload)}), b[n:]
	}
	return entries, nil
}

// Commit quarantines the corrupt segments and atomically replaces the log. It fails if entries are
// still missing. The source argument says where the entries came from, and appears in the returned
// reports.
func (s *Salvage) Commit(source string) (reports []damage.Report, err error) {
	if first, missing := s.Missing(); missing {
		return nil, fmt.Errorf("entries %d to %d are missing", s.snapshot+1, first.Index-1)
	}
	l, fs := s.log, s.log.deps.FS
	lock, err := fs.Lock(path.Join(l.cfg.Dir, "lock"))
	if err != nil {
		return nil, fmt.Errorf("lock the raft log's directory %s: %w", l.cfg.Dir, err)
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	var records frames
	if s.conf != nil {
		records.add(frame{kind: kindConfState, payload: encodeConfState(*s.conf)})
	}
	entries := s.entries
	if first := entries[0].Index; s.snapshot > first { // omit the entries that the snapshot covers
		entries = entries[min(s.snapshot-first, uint64(len(entries)-1)):]
	}
	records.addEntries(entries)
	records.add(hardStateFrame(s.hard))
	if err := writeReplacement(fs, l.walDir, s.nextSeq, &records); err != nil {
		return nil, err
	}
	for _, gap := range s.gaps {
		r := gap.Report()
		r.State, r.Detail = damage.Repaired, "the log was rebuilt from "+source+"; "+quarantine.Describe(fs, l.cfg.Dir, r.Path)
		l.repairs = append(l.repairs, r)
	}
	return l.repairs, commitReplacement(fs, l.walDir, s.nextSeq)
}
