package files

import (
	"bytes"
	"time"
)

const (
	// blockBytes divides the sizes of the buffers through which programs write.
	blockBytes = 512
	// blockWait is how long a line at the end of a block waits for the next block.
	blockWait = time.Hour
	// paddingBytes is how much of the NUL bytes at the end of a file each scan checks.
	paddingBytes = 512
)

// ending says what the end of the bytes that were read means for the last entry.
type ending int

const (
	unended ending = iota // the entry waits for its rest
	ended                 // the entry is complete
	paused                // the entry is stored as a part, since its line may continue
)

// endingOf decides about the last entry of a file. superseded means that the log has moved on to the
// next file.
func (r *follower) endingOf(f *file, superseded bool, now time.Duration) ending {
	idle := now - f.changedAt
	switch {
	case f.content.compressed && !f.content.unfinished && !f.current():
		return ended
	case idle < r.flushAfter && (!superseded || f.content.unfinished):
		return unended
	case !f.inLine || superseded && !f.Blocks:
		return ended
	case (f.Blocks || f.content.unfinished) && idle < blockWait && f.content.mayHaveWriter():
		return unended
	}
	return paused
}

// resize notes a file's size, and whether the file has grown by whole blocks.
func (f *file) resize(size int64) {
	if size != f.Size {
		f.Blocks = !f.content.compressed && (size%blockBytes == 0 || (size-f.Size)%blockBytes == 0)
		f.Size, f.Complete = size, false
	}
}

// padding describes the NUL bytes at the end of a file. The position stays before them, because a
// writer that allocates its file in advance overwrites them.
type padding struct {
	start, end int64 // equal if there are none
	// dataAt is the offset of a byte that is known not to be NUL.
	dataAt int64
}

// trimPadding removes the NUL bytes at the end of a chunk, unless data follows them in the file.
func (f *file) trimPadding(c *chunk) {
	text, known := c.from.Units.trimNULs(c.data[c.lead:]), f.padding.end == f.Size
	start, end := c.from.Offset+int64(len(text)), c.from.Offset+int64(len(c.data)-c.lead)
	if f.padding.start, f.padding.end = 0, 0; f.content.compressed || start == end || f.padding.dataAt >= end {
		return
	}
	for at := end; at < f.Size && (!known || end-start < paddingBytes); at += readBytes {
		b, err := f.content.read(at, readBytes)
		if n := plainBytes.leadingNULs(b); n < len(b) || err != nil {
			f.padding.dataAt = at + int64(n)
			return
		}
	}
	c.data, f.padding.start, f.padding.end = c.data[:c.lead+len(text)], start, f.Size
}

// paddingFilled reports whether the writer has continued in the padding. A write through a mapping
// changes neither the file's size nor, at once, its time.
func (f *file) paddingFilled() bool {
	b, _ := f.content.read(f.padding.start, int(min(f.padding.end-f.padding.start, paddingBytes)))
	return len(bytes.TrimLeft(b, "\x00")) > 0
}
