package files

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"math"
	"os"
	"strings"
	"syscall"
)

// markBytes is the most that one hash of a file's identity covers.
const markBytes = 1024

// progress is how far a file has been read, and what recognizes that file under any name. Device and
// inode are not enough, because inodes are reused and copytruncate keeps them. The first bytes are
// not enough, because many files begin with the same banner.
type progress struct {
	Offset int64 `json:"offset"`
	// Head is the hash of the first HeadBytes, and Tail that of up to markBytes before Offset.
	HeadBytes int      `json:"head_bytes,omitempty"`
	Head      uint64   `json:"head,omitempty"`
	Tail      uint64   `json:"tail,omitempty"`
	Encoding  encoding `json:"encoding,omitempty"`
	// Part counts the parts of an unfinished oversized entry.
	Part int `json:"part,omitempty"`
}

func hash(b []byte) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(b) // never fails
	return h.Sum64()
}

// inode identifies a file on this machine while it exists.
type inode struct {
	Device uint64 `json:"device"`
	Number uint64 `json:"inode"`
}

func inodeOf(info os.FileInfo) inode {
	stat := info.Sys().(*syscall.Stat_t)
	return inode{stat.Dev, stat.Ino}
}

func isCompressed(path string) bool { return strings.HasSuffix(path, ".gz") }

// content is an open file. Offsets in a gzip file are those of the decompressed bytes.
type content struct {
	file       *os.File
	compressed bool
	// A compressed file can be read only forward. window holds the bytes before the stream's position.
	stream      *gzip.Reader
	window      []byte
	windowStart int64
}

var errReplaced = errors.New("the file has just been replaced")

// openContent opens the file that was seen at a path.
func openContent(path string, want inode) (*content, error) {
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOCTTY, 0) // a FIFO would block
	if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if err != nil || inodeOf(info) != want || !info.Mode().IsRegular() {
		return nil, errors.Join(errReplaced, err, file.Close())
	}
	if err := checkLinks(path, info); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &content{file: file, compressed: isCompressed(path)}, nil
}

func (c *content) close() { _ = c.file.Close() } // read-only

// rest frees the memory of decompression.
func (c *content) rest() { c.stream, c.window, c.windowStart = nil, nil, 0 }

// read returns n bytes from an offset, or fewer at the end of the file or after an error. The result
// is never overwritten.
func (c *content) read(offset int64, n int) ([]byte, error) {
	if c.compressed {
		return c.decompress(offset, n)
	}
	buf := make([]byte, n)
	n, err := c.file.ReadAt(buf, offset)
	if err == io.EOF {
		err = nil
	}
	return buf[:n], err
}

func (c *content) decompress(offset int64, n int) (_ []byte, err error) {
	if c.stream == nil || offset < c.windowStart {
		c.rest()
		if c.stream, err = gzip.NewReader(io.NewSectionReader(c.file, 0, math.MaxInt64)); err != nil {
			return nil, fmt.Errorf("decompress %s: %w", c.file.Name(), err)
		}
	}
	skip := offset - c.windowStart
	buf := append(make([]byte, 0, n), c.window[min(skip, int64(len(c.window))):]...)
	if gap := skip - int64(len(c.window)); gap > 0 {
		_, err = io.CopyN(io.Discard, c.stream, gap)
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
	if err != io.EOF {
		return buf, fmt.Errorf("decompress %s: %w", c.file.Name(), err)
	}
	return buf, nil
}

// startsLike reports whether the content has the first bytes that were read.
func (c *content) startsLike(p progress) bool {
	head, _ := c.read(0, p.HeadBytes)
	return p.Offset == 0 || len(head) == p.HeadBytes && hash(head) == p.Head
}

// continues reports whether the content has the first and the last bytes that were read.
func (c *content) continues(p progress) bool {
	if p.Offset == 0 {
		return true
	}
	if !c.startsLike(p) {
		return false
	}
	n := min(p.Offset, markBytes)
	tail, _ := c.read(p.Offset-n, int(n))
	return len(tail) == int(n) && hash(tail) == p.Tail
}

// end returns the progress of a reader that has reached the content's end.
func (c *content) end() (p progress, err error) {
	if p.Offset, err = c.size(); err != nil || p.Offset == 0 {
		return progress{}, err
	}
	head, err := c.read(0, markBytes)
	if err != nil {
		return progress{}, err
	}
	if p.Encoding = detect(head); p.Encoding != plainBytes {
		p.Offset &^= 1
	}
	n := min(p.Offset, markBytes)
	p.HeadBytes = min(len(head), int(n))
	tail, err := c.read(p.Offset-n, int(n))
	p.Head, p.Tail = hash(head[:p.HeadBytes]), hash(tail)
	return p, err
}

func (c *content) size() (int64, error) {
	if !c.compressed {
		return c.file.Seek(0, io.SeekEnd)
	}
	stream, err := gzip.NewReader(io.NewSectionReader(c.file, 0, math.MaxInt64))
	if err != nil {
		return 0, err
	}
	return io.Copy(io.Discard, stream)
}

// isPrefixOf reports whether the first size bytes begin and end like those of another file.
func (c *content) isPrefixOf(other *content, size int64) bool {
	n := min(size, markBytes)
	for _, offset := range []int64{0, size - n} {
		mine, _ := c.read(offset, int(n))
		theirs, _ := other.read(offset, int(n))
		if !bytes.Equal(mine, theirs) {
			return false
		}
	}
	return true
}
