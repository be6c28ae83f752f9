package vfs

import (
	"errors"
	"fmt"
	"math"
	"path"
	"sync"
	"sync/atomic"
)

// Ballast reserves disk space in placeholder files, to be freed for essential writes when the disk
// is full. The files have equal size, and space is freed by deleting one file at a time. Files left
// by an earlier process are recognized by name. The methods are safe for concurrent use. A nil
// Ballast reserves nothing.
type Ballast struct {
	fs     FS
	prefix string
	piece  int64

	mu    sync.Mutex // protects the field below; locked while files are created and removed
	held  []bool
	lacks atomic.Int64 // bytes missing from the full reserve
}

// OpenBallast adopts the existing placeholder files, whose names are the prefix followed by 0, 1
// and so on. Call Refill to create the missing files.
func OpenBallast(fs FS, prefix string, pieces int, pieceBytes int64) *Ballast {
	b := &Ballast{fs: fs, prefix: prefix, piece: pieceBytes, held: make([]bool, pieces)}
	for i := range b.held {
		if b.held[i] = b.adopt(b.name(i)); !b.held[i] {
			b.lacks.Add(pieceBytes)
		}
	}
	return b
}

// allocator is implemented by file systems that report how much space a file occupies.
type allocator interface {
	allocated(name string) (bytes int64, err error)
}

// allocatedBytes returns the space that a file occupies, or math.MaxInt64 if that is unknown.
func allocatedBytes(fs FS, name string) (int64, error) {
	if a, ok := fs.(allocator); ok {
		return a.allocated(name)
	}
	_, err := fs.Stat(name)
	return math.MaxInt64, err
}

// adopt reports whether a placeholder file exists and occupies its space. A copy of the file
// occupies none, because its length is zero; a file from a smaller disk occupies too little. adopt
// removes such a file.
func (b *Ballast) adopt(name string) bool {
	bytes, err := allocatedBytes(b.fs, name)
	if err == nil && bytes < b.piece/2 {
		_ = b.fs.Remove(name) // on failure, Refill extends the file
		return false
	}
	return err == nil
}

func (b *Ballast) name(i int) string { return fmt.Sprint(b.prefix, i) }

// Release deletes one placeholder file, but never leaves fewer files than the keep argument. It
// reports whether it freed space.
func (b *Ballast) Release(keep int) bool {
	if b == nil {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	last, count := -1, 0
	for i, held := range b.held {
		if held {
			last, count = i, count+1
		}
	}
	if count <= keep || last < 0 {
		return false
	}
	if err := b.fs.Remove(b.name(last)); err != nil && !errors.Is(err, ErrNotExist) {
		return false
	}
	b.held[last] = false
	b.lacks.Add(b.piece)
	// Sync the directory so that the freed space is usable at once: journalling file systems reuse
	// freed blocks only after a journal commit.
	_ = b.fs.SyncDir(path.Dir(b.prefix))
	return true
}

// Refill recreates missing placeholder files. It stops before the device's free space would fall
// below the given number of bytes.
func (b *Ballast) Refill(spare int64) {
	if b.Lacks() == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for i, held := range b.held {
		if held {
			continue
		}
		u, err := b.fs.Usage(path.Dir(b.prefix))
		if err != nil || u.Free < uint64(max(spare, 0)+b.piece) || b.fill(b.name(i)) != nil {
			return
		}
		b.held[i] = true
		b.lacks.Add(-b.piece)
	}
}

// fill creates one placeholder file. On failure it leaves no file behind.
func (b *Ballast) fill(name string) error {
	f, err := b.fs.Open(name, Create)
	if err != nil {
		return err
	}
	err = errors.Join(f.Preallocate(0, b.piece), f.Close())
	if err != nil {
		_ = b.fs.Remove(name)
	}
	return err
}

// Lacks returns the number of bytes missing from the full reserve.
func (b *Ballast) Lacks() int64 {
	if b == nil {
		return 0
	}
	return b.lacks.Load()
}
