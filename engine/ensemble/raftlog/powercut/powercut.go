// Package powercut simulates a power cut on a raft log's directory, for tests. The WAL library
// writes real files, so the fault cannot be injected below it. Instead the directory is copied, and
// the bytes of the last segment after the flushed length (reported by raftlog) are truncated,
// zeroed or garbled. Flushed data is never changed. The package has no state.
package powercut

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
)

// Kind is the kind of damage done to unflushed bytes.
type Kind int

// The kinds of damage. Damage.At is a position between the flushed length and the end of the file.
const (
	// Truncate ends the file at position Damage.At.
	Truncate Kind = iota
	// Zero zeroes everything from position Damage.At onwards, as if the file's length was journaled
	// but its data was not.
	Zero
	// ZeroBeyond truncates the file at position Damage.At, and then extends it with zeros beyond
	// its original length.
	ZeroBeyond
	// Garble overwrites everything from position Damage.At onwards with random bytes.
	Garble
	// Hole zeroes up to 64 bytes at position Damage.At and keeps what follows, as if a later page
	// was persisted and an earlier page lost.
	Hole
	// Flip changes one bit of the byte at position Damage.At.
	Flip
	Kinds
)

var names = [...]string{"truncate", "zero", "zero-beyond", "garble", "hole", "flip"}

// String returns the kind's name.
func (k Kind) String() string { return names[k] }

// Damage describes the effect of one simulated power cut.
type Damage struct {
	Kind Kind
	At   int64
	Seed uint64
}

// String describes the damage in test failure messages.
func (d Damage) String() string { return fmt.Sprintf("%v at byte %d (seed %d)", d.Kind, d.At, d.Seed) }

// Tail is the name and the flushed length of a log's last segment.
type Tail struct {
	File    string
	Flushed int64
}

// Copy copies an ensemble directory to a new directory, and applies the damage to the copy's last
// flushed segment. Later segments, which were never flushed, are omitted.
func Copy(from, to string, tail Tail, d Damage) error {
	err := filepath.WalkDir(from, func(name string, entry os.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(from, name)
		if err != nil {
			return err
		}
		target := filepath.Join(to, rel)
		if entry.IsDir() {
			return os.MkdirAll(target, 0o750)
		}
		base := filepath.Base(name)
		inLog := strings.HasSuffix(filepath.Dir(rel), "wal")
		if inLog && base > tail.File && len(base) == len(tail.File) {
			return nil
		}
		b, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		if inLog && base == tail.File {
			b = Apply(b, tail.Flushed, d)
		}
		return os.WriteFile(target, b, 0o640)
	})
	if err != nil {
		return fmt.Errorf("copy %s with %v: %w", from, d, err)
	}
	return nil
}

// Apply returns a damaged copy of a file's bytes. The position d.At is clamped to the unflushed
// range.
func Apply(b []byte, flushed int64, d Damage) []byte {
	at := min(max(d.At, flushed), int64(len(b)))
	random := rand.New(rand.NewPCG(d.Seed, uint64(at)))
	out := append([]byte(nil), b...)
	tail := out[at:]
	switch d.Kind {
	case Truncate:
		return out[:at]
	case Zero:
		clear(tail)
	case ZeroBeyond:
		return append(out[:at], make([]byte, len(b)+512)...)
	case Garble:
		for i := range tail {
			tail[i] = byte(random.Uint32())
		}
	case Hole:
		clear(tail[:min(len(tail), 1+random.IntN(64))])
	case Flip:
		if len(tail) > 0 {
			tail[0] ^= 1 << random.IntN(8)
		}
	}
	return out
}
