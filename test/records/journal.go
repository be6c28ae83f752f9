package records

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
)

// A run keeps what was acknowledged in a file of its directory, so that another one goes on where
// it has ended. It has one entry for each acknowledgement: place int32, key int32, number int64,
// offset int64.
const (
	ackedName  = "acked"
	ackedBytes = 24
	skipAfter  = 1 << 20 // numbers of a key that a run leaves out after one that was killed: what it made is in doubt
)

// State is where a ledger stands, beside the acknowledgements.
type State struct {
	Made   []int64
	Doubts [][]span
	Probe  int64
	Ends   []int64              // by place: every group has seen what is below
	Floors [GroupsCount][]int64 // acknowledged commits
	Clean  bool                 // nothing was made or acknowledged since
}

// Journal is the file of acknowledgements.
type Journal struct {
	file *os.File
	out  *bufio.Writer
}

// State is where the ledger stands. Nothing may be under way if clean is told.
func (l *Ledger) State(ends []int64, clean bool) State {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := State{Made: slices.Clone(l.made), Doubts: slices.Clone(l.doubts), Probe: l.probe, Clean: clean, Ends: ends}
	for g := range l.seats {
		s.Floors[g] = make([]int64, len(l.Places))
		for p := range l.seats[g] {
			s.Floors[g][p] = l.seats[g][p].committed
		}
	}
	return s
}

// Restore fills a new ledger from a Standing and the acknowledgements beside it.
func (l *Ledger) Restore(dir string, s *State) error {
	copy(l.made, s.Made)
	copy(l.doubts, s.Doubts)
	l.probe = s.Probe
	for g := range l.seats {
		for p := range l.seats[g] {
			l.seats[g][p] = seat{from: s.Ends[p], committed: s.Floors[g][p]}
		}
	}
	f, err := os.Open(filepath.Join(dir, ackedName))
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // it is only read
	in := bufio.NewReader(f)
	for {
		var b [ackedBytes]byte
		if _, err := io.ReadFull(in, b[:]); err != nil {
			if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
				break
			}
			return err
		}
		l.keep(Ack{
			int32(binary.BigEndian.Uint32(b[0:])), ID{int32(binary.BigEndian.Uint32(b[4:])), int64(binary.BigEndian.Uint64(b[8:]))},
			int64(binary.BigEndian.Uint64(b[16:])),
		})
	}
	if !s.Clean {
		l.doubt()
	}
	return nil
}

// doubt leaves out numbers of each key: those that a killed run has made since its state was
// written.
func (l *Ledger) doubt() {
	for key := range l.made {
		l.doubts[key] = append(l.doubts[key], span{l.made[key] + 1, l.made[key] + 1 + skipAfter})
		l.made[key] += skipAfter
	}
	l.probe += skipAfter
}

// OpenJournal goes on with the file of acknowledgements and lets the ledger write into it.
func OpenJournal(dir string, l *Ledger) (*Journal, error) {
	f, err := os.OpenFile(filepath.Join(dir, ackedName), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	j := &Journal{file: f, out: bufio.NewWriter(f)}
	l.save = func(a Ack) {
		b := binary.BigEndian.AppendUint32(j.out.AvailableBuffer(), uint32(a.Place))
		b = binary.BigEndian.AppendUint32(b, uint32(a.ID.Key))
		b = binary.BigEndian.AppendUint64(b, uint64(a.ID.Number))
		b = binary.BigEndian.AppendUint64(b, uint64(a.Offset))
		_, _ = j.out.Write(b) // an error comes again with the flush
	}
	return j, nil
}

// Flush writes out what was acknowledged.
func (j *Journal) Flush() error { return j.out.Flush() }

// Close closes the file.
func (j *Journal) Close() error { return errors.Join(j.out.Flush(), j.file.Close()) }
