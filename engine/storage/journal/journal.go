package journal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strconv"

	"cairn/platform/vfs"
)

// Name is the prefix of the journal's files in a log directory. It is followed by 0 or 1.
const Name = "commit-journal."

// fillBytes is how much of a new file one call of Config.Prepare writes.
const fillBytes = 1 << 20

// ErrSync wraps the error of a flush. The device may have lost anything, so the caller must not
// retry.
var ErrSync = errors.New("sync failed")

// Config locates the journal of a log directory.
type Config struct {
	FS  vfs.FS
	Dir string
	// DirectoryID is the id of the log directory. Files with another id are never replayed.
	DirectoryID [16]byte
	// FileBytes is the size of each file: a multiple of BlockBytes, and at least three blocks.
	FileBytes int64
	// Random supplies the salts.
	Random io.Reader
}

func (c Config) name(i int) string { return c.Dir + "/" + Name + strconv.Itoa(i) }

// Missing returns how many bytes Prepare still has to write at most.
func (c Config) Missing() (bytes int64) {
	for i := range 2 {
		if info, err := c.FS.Stat(c.name(i)); err != nil || info.Size != c.FileBytes {
			bytes += c.FileBytes
		}
	}
	return bytes
}

// Prepare does one step of creating the files, and reports whether both exist. It works in steps so
// that other flushes of the device are not held up. The journal must not hold entries.
func (c Config) Prepare() (ready bool, err error) {
	for i := range 2 {
		info, err := c.FS.Stat(c.name(i))
		if err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return false, err
		}
		if err == nil && info.Size == c.FileBytes {
			continue
		}
		temporary := c.name(i) + ".tmp"
		full, err := c.fill(temporary)
		if full {
			err = c.FS.Rename(temporary, c.name(i))
		}
		if err != nil {
			_ = c.FS.Remove(temporary) // frees the space; the next attempt starts over
		}
		return false, err
	}
	return true, synced(c.FS.SyncDir(c.Dir))
}

// Remove deletes the files, including those that Prepare has not completed. The journal must not
// hold entries.
func (c Config) Remove() error {
	for _, name := range [...]string{c.name(0), c.name(1), c.name(0) + ".tmp", c.name(1) + ".tmp"} {
		if err := c.FS.Remove(name); err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// fill extends a file with zeros, and reports whether it has reached its size. Preallocation would
// not be enough: the first write to a preallocated block changes file system metadata.
func (c Config) fill(name string) (full bool, err error) {
	f, err := c.FS.Open(name, vfs.Create)
	if err != nil {
		return false, err
	}
	defer f.Close()
	size, err := f.Size()
	if err == nil && size > c.FileBytes {
		size, err = 0, f.Truncate(0)
	}
	if err != nil {
		return false, err
	}
	frame := newFrame(0)
	defer frame.Release()
	zeros := frame.buf[:FrameBytesMax]
	clear(zeros)
	end := min(size+fillBytes, c.FileBytes)
	for at := size; at < end; at += FrameBytesMax {
		if _, err := f.WriteAt(zeros[:min(end-at, FrameBytesMax)], at); err != nil {
			return false, err
		}
	}
	if err := synced(f.Sync()); err != nil {
		return false, err
	}
	vfs.DropCache(f, 0, 0)
	return end == c.FileBytes, nil
}

func synced(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrSync, err)
}

// file is one of the two journal files.
type file struct {
	vfs.File
	name string
	header
	next uint32 // block of the next frame; 1 if the file is empty
	full bool   // the file takes no more frames, although it may have space
}

// spaceLeft returns the space that is left for frames.
func (f *file) spaceLeft() int64 {
	if f.full {
		return 0
	}
	return int64(f.blocks-1-f.next) * BlockBytes
}

// reset durably gives the file a new header, which invalidates its frames. The two copies are
// synced one after the other, so that a power failure cannot tear both.
func (f *file) reset(generation uint64, random io.Reader) error {
	var salt [8]byte
	if _, err := io.ReadFull(random, salt[:]); err != nil {
		return fmt.Errorf("generate a salt for %s: %w", f.name, err)
	}
	h := f.header
	h.generation, h.salt = generation, binary.BigEndian.Uint64(salt[:])
	block := vfs.Aligned(BlockBytes)
	h.encode(block)
	for _, at := range [...]uint32{0, h.blocks - 1} {
		if err := f.write(block, at); err != nil {
			return err
		}
	}
	f.header, f.next, f.full = h, 1, false
	return nil
}

func (f *file) write(b []byte, block uint32) error {
	if _, err := f.WriteAt(b, int64(block)*BlockBytes); err != nil {
		return err
	}
	return synced(f.Sync())
}

// Journal writes the two files in turn. Commits go to the current file. When that is full, Switch
// makes it the previous file, which holds its entries until Retire is called. A Journal is not safe
// for concurrent use.
type Journal struct {
	cfg               Config
	current, previous file
	previousEnd       uint32 // previous.next at the last switch
}

// Open opens the files that Prepare has created, and discards their content.
func (c Config) Open() (*Journal, error) { return c.open(1) }

func (c Config) open(generation uint64) (*Journal, error) {
	j := &Journal{cfg: c}
	for i, f := range [...]*file{&j.current, &j.previous} {
		opened, err := c.FS.Open(c.name(i), vfs.ReadWrite)
		if err == nil {
			vfs.BypassCache(opened)
			*f = file{File: opened, name: c.name(i), header: header{directory: c.DirectoryID, blocks: uint32(c.FileBytes / BlockBytes)}}
			err = f.reset(generation+uint64(i), c.Random)
		}
		if err != nil {
			j.Close()
			return nil, err
		}
	}
	return j, nil
}

// Close closes the files. It leaves their entries valid.
func (j *Journal) Close() {
	for _, f := range [...]*file{&j.current, &j.previous} {
		if f.File != nil {
			_ = f.Close() // every write was synced
		}
	}
}

// NewFrame returns an empty frame that is limited to the space left in the current file.
func (j *Journal) NewFrame() *Frame { return newFrame(j.current.spaceLeft()) }

// Commit durably writes the frame, and returns the number of bytes written. If the write fails, the
// frame may or may not be replayed, and the current file takes no more frames.
func (j *Journal) Commit(frame *Frame) (int, error) {
	f := &j.current
	b := frame.seal(f.salt, f.next, j.previousEnd)
	if err := f.write(b, f.next); err != nil {
		f.full = true
		return 0, err
	}
	f.next += blocksOf(len(b))
	return len(b), nil
}

// InUse reports whether the current file and the previous file may hold entries.
func (j *Journal) InUse() (current, previous bool) {
	return j.current.next > 1 || j.current.full, j.previous.next > 1 || j.previous.full
}

// HalfFull reports whether at least half of the current file is used.
func (j *Journal) HalfFull() bool {
	return j.current.spaceLeft() <= int64(j.current.blocks)*BlockBytes/2
}

// Generation identifies the content of the current file. It increases with each Switch.
func (j *Journal) Generation() uint64 { return j.current.generation }

// Switch starts the other file, and reports whether it did. It does nothing if the current file is
// empty, or if the previous file is not retired yet.
func (j *Journal) Switch() bool {
	if current, previous := j.InUse(); !current || previous {
		return false
	}
	j.current, j.previous = j.previous, j.current
	j.previousEnd = j.previous.next
	return true
}

// Retire durably discards the entries of the previous file. Their segments must have been synced.
func (j *Journal) Retire() error { return j.previous.reset(j.current.generation+1, j.cfg.Random) }

// Renew replaces the headers of both files, which must not hold entries. A file that was deleted or
// truncated is created again.
func (j *Journal) Renew() error {
	for ready := false; !ready; {
		var err error
		if ready, err = j.cfg.Prepare(); err != nil {
			return err
		}
	}
	renewed, err := j.cfg.open(j.current.generation + 2)
	if err != nil {
		return err
	}
	j.Close()
	*j = *renewed
	return nil
}
