package audit

import (
	"errors"
	"fmt"
	"time"

	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"
)

// The reasons for a new origin.
const (
	// Restored means that the partition comes from a backup. The new origin has the old one's leaves.
	Restored = "restored"
	// Truncated means that the log has lost signed records at its end. Changed means that its last
	// signed record is different or missing. The new origin has a new tree.
	Truncated = "truncated"
	Changed   = "changed"
)

// State is the audit trail of one partition. The zero value is a trail that has not begun.
type State struct {
	Tree    Tree     `json:"-"`
	TopicID [16]byte `json:"-"`
	// Origin is the first line of the checkpoints, and names one history.
	Origin string `json:"origin"`
	// The tree has the committed records below Offset. Those from StartOffset on are retained.
	Offset      int64 `json:"offset"`
	StartOffset int64 `json:"start_offset"`
	// Trimmed counts the offsets that have left the retained range other than by retention.
	Trimmed int64 `json:"trimmed,omitempty"`
	// LastOffset and LastHash describe the last leaf.
	LastOffset int64     `json:"last_offset"`
	LastHash   tlog.Hash `json:"last_hash"`
	Previous   *Link     `json:"previous,omitempty"`
	// FromBackup is set from a restore until the new origin begins.
	FromBackup bool `json:"from_backup,omitempty"`
	// Checkpoint is the signed note, Key is the hash of its key, and Time is when it was signed.
	Checkpoint string    `json:"checkpoint"`
	Key        uint32    `json:"key"`
	Time       time.Time `json:"time"`
}

// Link names the last checkpoint of the previous origin.
type Link struct {
	Reason string    `json:"reason"`
	Origin string    `json:"origin"`
	Size   int64     `json:"size"`
	Root   tlog.Hash `json:"root"`
	Time   time.Time `json:"time"` // when the new origin began
}

// Log is a partition as Advance sees it.
type Log struct {
	TopicID [16]byte
	// Start is the log start offset, and End is the last stable offset. Read stops at End.
	Start, End int64
	Read       Read
	// Expired is the offset below which retention would delete the records, or 0.
	Expired int64
	// Truncated is true if the log is known to end below the state's Offset.
	Truncated bool
}

// Step holds the other inputs of Advance.
type Step struct {
	Now time.Time
	// Origin is used if a new origin begins. It must never have been used before.
	Origin string
	// Subtrees is the number of subtrees for the retained records.
	Subtrees int
	// Bytes is the size of the leaves after which Advance stops appending.
	Bytes  int
	Signer note.Signer
}

// Advance returns the state that covers more of the log. If neither the log nor the key has changed,
// the result has the same Checkpoint. The receiver stays unchanged.
func (s State) Advance(log Log, step Step) (State, error) {
	next := s
	next.Tree.Subtrees = append([]Subtree(nil), s.Tree.Subtrees...)
	if err := next.choose(&log, &step); err != nil {
		return s, err
	}
	if log.Start > next.StartOffset {
		next.trim(log.Start)
	}
	if err := next.extend(&log, &step); err != nil {
		return s, err
	}
	if err := next.cut(min(log.Expired, next.Offset), log.Read); err != nil {
		return s, err
	}
	if next.Origin == s.Origin && next.Offset == s.Offset && next.StartOffset == s.StartOffset && s.Key == step.Signer.KeyHash() {
		return s, nil
	}
	next.Tree.compact(step.Subtrees)
	next.Time = step.Now.UTC().Truncate(time.Second)
	signed, err := note.Sign(&note.Note{Text: next.text()}, step.Signer)
	if err != nil {
		return s, fmt.Errorf("sign a checkpoint: %w", err)
	}
	next.Checkpoint, next.Key = string(signed), step.Signer.KeyHash()
	return next, nil
}

// choose begins a new origin, unless the log continues the current one.
func (s *State) choose(log *Log, step *Step) error {
	fresh := State{TopicID: log.TopicID, Origin: step.Origin, Offset: log.Start, StartOffset: log.Start}
	if s.Origin == "" || s.TopicID != log.TopicID && !s.FromBackup {
		*s = fresh
		return nil
	}
	link := &Link{Origin: s.Origin, Size: s.Tree.Size(), Root: s.Tree.Root(), Time: step.Now.UTC()}
	intact, err := s.endsAsSigned(log)
	switch {
	case err != nil:
		return err
	case log.Truncated:
		*s, link.Reason = fresh, Truncated
	case !intact:
		*s, link.Reason = fresh, Changed
	case s.FromBackup:
		s.TopicID, s.Origin, s.FromBackup, link.Reason = log.TopicID, step.Origin, false, Restored
	default:
		return nil
	}
	s.Previous = link
	return nil
}

// endsAsSigned reports whether the last signed record is unchanged, as far as the log can tell. It
// notices a log that has lost its end, and has grown again since.
func (s *State) endsAsSigned(log *Log) (intact bool, err error) {
	if s.Tree.Size() == 0 || s.LastOffset < log.Start || s.LastOffset >= log.End {
		return true, nil
	}
	err = log.Read(s.LastOffset, func(_ int64, leaf []byte) error {
		intact = tlog.RecordHash(leaf) == s.LastHash
		return errStop
	})
	if errors.Is(err, errStop) {
		err = nil
	}
	return intact, err
}

// trim moves the start to the first subtree that begins at or after an offset.
func (s *State) trim(offset int64) {
	s.Offset = max(s.Offset, offset)
	index, start := s.Tree.Size(), s.Offset
	if i := s.Tree.from(offset); i < len(s.Tree.Subtrees) {
		index, start = s.Tree.Subtrees[i].Index, s.Tree.Subtrees[i].Offset
	}
	s.Tree.Start, s.StartOffset, s.Trimmed = index, start, s.Trimmed+start-s.StartOffset
}

// extend appends the records that follow the tree.
func (s *State) extend(log *Log, step *Step) error {
	if s.Offset >= log.End {
		return nil
	}
	left := step.Bytes
	err := log.Read(s.Offset, func(offset int64, leaf []byte) error {
		s.Offset, s.LastOffset, s.LastHash = offset+1, offset, tlog.RecordHash(leaf)
		s.Tree.append(offset, s.LastHash, step.Subtrees)
		if left -= len(leaf); left <= 0 {
			return errStop
		}
		return nil
	})
	if errors.Is(err, errStop) {
		return nil
	}
	s.Offset = log.End
	return err
}

// cut moves the start to an offset, for retention.
func (s *State) cut(at int64, read Read) error {
	if at <= s.StartOffset {
		return nil
	}
	t := &s.Tree
	if i := t.from(at) - 1; i >= 0 && t.Subtrees[i].Index >= t.Start && at <= s.LastOffset {
		found := false
		err := t.split(i, read, func(_, offset int64, _ []byte) bool {
			first := offset >= at && !found
			found = found || first
			return first
		})
		if errors.Is(err, ErrMismatch) { // retention must go on, and verification reports trimmed offsets
			s.trim(at)
			return nil
		}
		if err != nil {
			return err
		}
	}
	index := t.Size()
	if i := t.from(at); i < len(t.Subtrees) {
		index = t.Subtrees[i].Index
	}
	t.Start, s.StartOffset = index, at
	return nil
}

// text returns the checkpoint without its signature (c2sp.org/tlog-checkpoint).
func (s *State) text() string {
	text := fmt.Sprintf("%s\n%d\n%s\noffset %d\nstart %d %d\ntrimmed %d\ntime %s\n",
		s.Origin, s.Tree.Size(), s.Tree.Root(), s.Offset, s.Tree.Start, s.StartOffset, s.Trimmed, s.Time.Format(time.RFC3339))
	if p := s.Previous; p != nil {
		text += fmt.Sprintf("previous %s %d %s %s\n", p.Origin, p.Size, p.Root, p.Reason)
	}
	return text
}
