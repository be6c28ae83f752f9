package files

import (
	"bufio"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"strings"
)

func isCompressed(path string) bool { return strings.HasSuffix(path, ".gz") || isZstd(path) }

// uncompressed returns the path from which a file was compressed, or else its own and false.
func uncompressed(path string) (string, bool) {
	if isZstd(path) {
		return strings.CutSuffix(path, ".zst")
	}
	return strings.CutSuffix(path, ".gz")
}

// member is the start of a member of a gzip file (RFC 1952, section 2.2).
type member struct {
	position int64 // in the file
	offset   int64 // in the decompressed bytes
}

// inflater decompresses a gzip file from one of its members on, or a zstd file from its start.
type inflater struct {
	zstd   io.Reader // nil for gzip
	file   *io.SectionReader
	input  *bufio.Reader
	stream gzip.Reader
	inside bool   // stream is in the middle of a member
	member member // the latest that has begun
	offset int64
}

func newInflater(file *os.File, from member) *inflater {
	if isZstd(file.Name()) {
		return &inflater{zstd: newZstdReader(file)}
	}
	section := io.NewSectionReader(file, 0, math.MaxInt64)
	_, _ = section.Seek(from.position, io.SeekStart) // fails only before the start
	return &inflater{file: section, input: bufio.NewReader(section), member: from, offset: from.offset}
}

// Read implements io.Reader.
func (z *inflater) Read(b []byte) (int, error) {
	if z.zstd != nil {
		return z.zstd.Read(b)
	}
	if !z.inside {
		if err := z.begin(); err != nil {
			return 0, err
		}
	}
	n, err := z.stream.Read(b)
	if z.offset += int64(n); err == io.EOF {
		z.inside, err = false, nil
	}
	return n, err
}

// begin starts the next member, after any NUL bytes that a power cut has left.
func (z *inflater) begin() (err error) {
	for next := byte(0); next == 0; {
		if next, err = z.input.ReadByte(); err != nil {
			return err
		}
	}
	_ = z.input.UnreadByte()                  // a byte has just been read
	read, _ := z.file.Seek(0, io.SeekCurrent) // never fails
	start := member{read - int64(z.input.Buffered()), z.offset}
	if err := z.stream.Reset(z.input); err != nil {
		return err
	}
	z.stream.Multistream(false)
	z.inside, z.member = true, start
	return nil
}

// trailer returns the hash of the last raw bytes of a file of the given size. In gzip, and by default
// in zstd, they include a checksum of the content.
func (c *content) trailer(size int64) uint64 {
	last := make([]byte, min(size, markBytes))
	n, _ := c.file.ReadAt(last, size-int64(len(last))) // an error gives another hash
	return hash(last[:n])
}

// rest frees the memory of decompression.
func (c *content) rest() { c.stream, c.window, c.windowStart = nil, nil, 0 }

func (c *content) decompress(offset int64, n int) (_ []byte, err error) {
	var from member
	if c.stream == nil || offset < c.windowStart {
		if offset >= c.restart.offset {
			from = c.restart
		}
		c.stream, c.window, c.windowStart = newInflater(c.file, from), nil, from.offset
	}
	skip := offset - c.windowStart
	buf := append(make([]byte, 0, n), c.window[min(skip, int64(len(c.window))):]...)
	if gap := skip - int64(len(c.window)); gap > 0 {
		_, err = io.CopyN(io.Discard, c.stream, gap)
	}
	if m := c.stream.member; m.offset <= offset && m.offset > c.restart.offset {
		c.restart = m
	}
	for len(buf) < n && err == nil {
		var got int
		got, err = c.stream.Read(buf[len(buf):n])
		buf = buf[:len(buf)+got]
	}
	if c.window, c.windowStart = buf, offset; err == nil {
		return buf[:n], nil
	}
	if len(buf) == 0 || err != io.EOF {
		c.rest()
	}
	switch c.unfinished = errors.Is(err, io.ErrUnexpectedEOF); {
	case err == io.EOF || c.unfinished:
		return buf, nil
	case from.position > 0: // the file may have been rewritten with other members
		c.restart = member{}
		return c.decompress(offset, n)
	}
	return buf, fmt.Errorf("decompress %s: %w", c.file.Name(), err)
}
