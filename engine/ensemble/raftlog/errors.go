package raftlog

import (
	"errors"
	"fmt"
	"path"
	"syscall"
)

// Errors that callers can test for with errors.Is.
var (
	// ErrCorrupt means that flushed data has changed on disk. Salvage may be able to rebuild the
	// log; otherwise the node must rejoin or be restored. The concrete error is a CorruptError.
	ErrCorrupt = errors.New("corrupt")
	// ErrClosed is returned after Close.
	ErrClosed = errors.New("raft log closed")
	// ErrNoSpace means that the device is full. The appended records stay queued for a later Flush.
	ErrNoSpace = errors.New("no space left for the raft log")
	// ErrTooLarge means that a payload exceeds Config.PayloadBytesMax.
	ErrTooLarge = errors.New("payload too large")
)

// CorruptError gives the location and cause of corruption.
type CorruptError struct {
	Dir, File string
	Position  int64 // byte position in File, or -1 for the whole file
	Reason    string
}

func (e *CorruptError) Error() string {
	if e.Position < 0 {
		return fmt.Sprintf("%s: corrupt: %s", path.Join(e.Dir, e.File), e.Reason)
	}
	return fmt.Sprintf("%s: corrupt at byte %d: %s", path.Join(e.Dir, e.File), e.Position, e.Reason)
}

// Is makes errors.Is(err, ErrCorrupt) true.
func (e *CorruptError) Is(target error) bool { return target == ErrCorrupt }

// unreadable reports whether err is EIO, which flash storage returns when a block has more bit
// errors than its ECC can correct.
func unreadable(err error) bool { return errors.Is(err, syscall.EIO) }
