package raftlog

import (
	"errors"
	"fmt"
	"path"
	"syscall"
)

// Errors that callers tell apart with errors.Is.
var (
	// ErrCorrupt means that durable bytes are not what was written. Salvage may rebuild such a
	// log; otherwise the node must rejoin or be restored. The concrete error is a CorruptError.
	ErrCorrupt = errors.New("corrupt")
	// ErrClosed is returned after Close.
	ErrClosed = errors.New("raft log closed")
	// ErrNoRoom means that the device is full. What was appended waits, and a later Flush writes
	// it.
	ErrNoRoom = errors.New("no space left for the raft log")
	// ErrTooLarge refuses a payload that is longer than Config.PayloadBytesMax.
	ErrTooLarge = errors.New("payload too large")
)

// CorruptError says where the damage is.
type CorruptError struct {
	Dir, File string
	Position  int64 // byte in File, -1 when the file as a whole is meant
	Reason    string
}

func (e *CorruptError) Error() string {
	if e.Position < 0 {
		return fmt.Sprintf("%s: corrupt: %s", path.Join(e.Dir, e.File), e.Reason)
	}
	return fmt.Sprintf("%s: corrupt at byte %d: %s", path.Join(e.Dir, e.File), e.Position, e.Reason)
}

// Is makes errors.Is(err, ErrCorrupt) hold.
func (e *CorruptError) Is(target error) bool { return target == ErrCorrupt }

// unreadable reports whether a read has failed as it does where flash has more flipped bits than its
// own code corrects.
func unreadable(err error) bool { return errors.Is(err, syscall.EIO) }
