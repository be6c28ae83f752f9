package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"path"
	"slices"

	"cairn/platform/vfs"
)

// scanner reads the valid records of a log that may be corrupt, and skips the rest. It changes no
// file.
type scanner struct {
	fs  vfs.FS
	dir string
	// visit takes each valid record in order; the payload is valid during the call only. It returns
	// false to end the scan. gap is called where records are missing.
	visit func(frame) bool
	gap   func(*CorruptError)

	next  uint64 // the sequence that is due
	ended bool
	// unreadableEnd is where the last unreadable block of the present segment ends; 0 if it has none.
	unreadableEnd int
}

func (s *scanner) run() error {
	found, err := list(s.fs, s.dir)
	if err != nil {
		return err
	}
	for i, first := range found.segments {
		name := segmentName(first)
		if first < s.next {
			return &CorruptError{Dir: s.dir, File: name, Position: -1, Reason: fmt.Sprintf("the segment before it ends with record %d", s.next-1)}
		}
		if i > 0 && first > s.next {
			s.gap(&CorruptError{Dir: s.dir, File: name, Position: -1, Reason: fmt.Sprintf("records %d to %d before it are missing", s.next, first-1)})
		}
		s.next = first
		b, err := readFile(s.fs, s.dir, name)
		if s.unreadableEnd = 0; unreadable(err) {
			b, err = s.readBlocks(name, found.sizes[name])
		}
		if errors.Is(err, vfs.ErrNotExist) {
			continue // a running log has dropped it
		}
		if err == nil {
			err = s.segment(name, b, i == len(found.segments)-1)
		}
		if err != nil || s.ended {
			return err
		}
	}
	return nil
}

// readBlocks reads a segment block by block, and leaves zeros where the device fails.
func (s *scanner) readBlocks(name string, size int64) ([]byte, error) {
	const blockBytes = 4 << 10
	f, err := s.fs.Open(path.Join(s.dir, name), vfs.ReadOnly)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b := make([]byte, min(size, segmentBytesMax))
	for at := 0; at < len(b); at += blockBytes {
		block := b[at:min(at+blockBytes, len(b))]
		if n, err := f.ReadAt(block, int64(at)); unreadable(err) {
			clear(block)
			s.unreadableEnd = at + len(block)
		} else if n < len(block) {
			return nil, err
		}
	}
	return b, nil
}

func (s *scanner) segment(name string, b []byte, last bool) error {
	for position := 0; position < len(b) && !s.ended; {
		f, n, err := decodeRecord(b[position:])
		if err != nil {
			if _, ok := correctRecord(b, position, s.next, last); ok {
				continue
			}
			if last && position >= s.unreadableEnd && provenAfter(b[position:], s.next) < 0 {
				return nil // a torn tail, as validate decides
			}
			s.gap(&CorruptError{Dir: s.dir, File: name, Position: int64(position), Reason: err.Error()})
			position += 1 + nextRecord(b[position+1:])
			continue
		}
		if f.seq < s.next {
			// Stale bytes, or the search for the next record has led into a client's payload.
			return &CorruptError{Dir: s.dir, File: name, Position: int64(position), Reason: fmt.Sprintf("sequence %d where %d is due", f.seq, s.next)}
		}
		if f.seq > s.next {
			s.gap(&CorruptError{Dir: s.dir, File: name, Position: int64(position), Reason: fmt.Sprintf("records %d to %d are missing", s.next, f.seq-1)})
		}
		s.next, s.ended = f.seq+1, !s.visit(f)
		position += n
	}
	return nil
}

// nextRecord is the position of the first valid record in b, or len(b).
func nextRecord(b []byte) int {
	for i := range b {
		if _, n := binary.Uvarint(b[i:]); n <= 0 || i+n >= len(b) || b[i+n] != frameMagic {
			continue
		}
		if _, ok := recordLayout(b[i:]); !ok {
			continue
		}
		if _, _, err := decodeRecord(b[i:]); err == nil {
			return i
		}
	}
	return len(b)
}

// EntryID names an entry. By raft's Log Matching Property, all logs that hold it hold the same
// entries before it.
type EntryID struct{ Index, Term uint64 }

// predecessors returns the entries that directly precede an entry, as far as the log in dir proves
// what they are: about bytesMax of them, and at least one if any. The log may be corrupt or in use.
func predecessors(fs vfs.FS, dir string, of EntryID, bytesMax int) ([]Entry, error) {
	var run replay // the records since the last gap; its entries are a contiguous part of a raft log
	var found []Entry
	held := 0
	s := scanner{fs: fs, dir: dir, gap: func(*CorruptError) { run, held = replay{}, 0 }}
	s.visit = func(f frame) bool {
		if run.add(f) != nil {
			run, held = replay{}, 0
			return true
		}
		if held += headerBytes + len(f.payload); held > 2*bytesMax && len(run.entries) > 2 {
			kept := max(2, len(lastBytes(run.entries, bytesMax)))
			run.base += uint64(len(run.entries) - kept)
			run.entries, held = slices.Clone(run.entries[len(run.entries)-kept:]), bytesMax
		}
		switch {
		case f.kind != kindEntry || f.term != of.Term:
		case f.index == of.Index:
			found = run.entries[:len(run.entries)-1]
		case f.index == of.Index-1: // one leader has created both, one after the other
			found = run.entries
		}
		return len(found) == 0
	}
	if err := s.run(); err != nil {
		return nil, err
	}
	return lastBytes(found, bytesMax), nil
}

// lastBytes returns the last entries that fit into bytesMax, and at least one.
func lastBytes(entries []Entry, bytesMax int) []Entry {
	for i := len(entries) - 1; i >= 0; i-- {
		if bytesMax -= headerBytes + len(entries[i].Data); bytesMax < 0 {
			return entries[min(i+1, len(entries)-1):]
		}
	}
	return entries
}

// predecessorsBytes is about how much one call of Predecessors returns.
const predecessorsBytes = 256 << 10

// Predecessors reads the entries that directly precede an entry from the log in the ensemble's
// directory dir, and encodes them for another node's Salvage.Supply. The result is empty if this log
// does not prove what they are. The log may be corrupt or in use.
func Predecessors(fs vfs.FS, dir string, of EntryID) ([]byte, error) {
	entries, err := predecessors(fs, walDirOf(dir), of, predecessorsBytes)
	if err != nil {
		return nil, err
	}
	var records frames
	records.addEntries(entries)
	var b []byte
	records.each(1, func(length, frame []byte) { b = append(append(b, length...), frame...) })
	return b, nil
}
