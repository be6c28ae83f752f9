package files

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/fnv"
	"io"
	"os"
	"syscall"

	"cairn/engine/format/charset"
	"cairn/platform/descriptors"
	"cairn/platform/host"
)

const (
	// markBytes is the most that one hash of a file's identity covers.
	markBytes = 1024
	// fingerprintBytes is how much of a file its fingerprint covers.
	fingerprintBytes = 64 << 10
)

// progress is how far a file has been read, and what recognizes that file under any name. Device and
// inode are not enough, because inodes are reused and copytruncate keeps them. The first bytes are
// not enough, because many files begin with the same banner.
type progress struct {
	Offset int64 `json:"offset"`
	// Head is the hash of the first HeadBytes, and Tail that of up to markBytes before Offset.
	HeadBytes int    `json:"head_bytes,omitempty"`
	Head      uint64 `json:"head,omitempty"`
	Tail      uint64 `json:"tail,omitempty"`
	format
	// Part counts the parts of an unfinished entry.
	Part int `json:"part,omitempty"`
	// Records counts the file's records, and Last is the sum of the last one's digest.
	Records int64  `json:"records,omitempty"`
	Last    uint32 `json:"last,omitempty"`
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
	stat := host.InodeOf(info)
	return inode{stat.Device, stat.Number}
}

// content is an open file. Offsets in a compressed file are those of the decompressed bytes.
type content struct {
	file       *os.File
	compressed bool
	failure    error // of the latest read, which then says nothing about the content
	// A compressed file can be read only forward. window holds the bytes before the stream's position.
	stream      *inflater
	window      []byte
	windowStart int64
	restart     member // spares a growing file the decompression of its earlier members
	unfinished  bool   // the last member is incomplete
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
	if err := descriptors.Ordinary.Check(file); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	if err := checkLinks(path, info); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &content{file: file, compressed: isCompressed(path)}, nil
}

func (c *content) close() { _ = c.file.Close() } // read-only

// read returns n bytes from an offset, or fewer at the end of the file or after an error. The result
// is never overwritten.
func (c *content) read(offset int64, n int) ([]byte, error) {
	if c.compressed {
		data, err := c.decompress(offset, n)
		c.failure = nil
		if errors.As(err, new(*os.PathError)) {
			c.failure = err
		}
		return data, err
	}
	buf := make([]byte, n)
	n, err := c.file.ReadAt(buf, offset)
	if err == io.EOF {
		err = nil
	}
	c.failure = err
	return buf[:n], err
}

func (c *content) startsWith(start []byte) bool {
	own, _ := c.read(0, len(start))
	return bytes.Equal(own, start)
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

func (c *content) deleted() bool {
	info, err := c.file.Stat()
	return err == nil && host.InodeOf(info).Links == 0
}

func (c *content) endsAt(offset int64) bool {
	next, err := c.read(offset, 1)
	return err == nil && len(next) == 0
}

// end returns the progress of a reader that has reached the content's end.
func (c *content) end(text charset.Charset) (p progress, err error) {
	if p.Offset, err = c.size(); err != nil || p.Offset == 0 {
		return progress{}, err
	}
	head, err := c.read(0, markBytes)
	if err != nil {
		return progress{}, err
	}
	p.format = formatOf(head, text)
	if p.Units != plainBytes {
		p.Offset &^= 1
	}
	n := min(p.Offset, markBytes)
	p.HeadBytes = min(len(head), int(n))
	tail, err := c.read(p.Offset-n, int(n))
	p.Head = hash(head[:p.HeadBytes])
	p.Tail = hash(tail)
	return p, err
}

func (c *content) size() (int64, error) {
	if !c.compressed {
		return c.file.Seek(0, io.SeekEnd)
	}
	n, err := io.Copy(io.Discard, newInflater(c.file, member{}))
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = nil
	}
	return n, err
}

// fingerprint identifies a file of the given size by the start and the length of its content. It stays
// the same when the file is compressed, because gzip ends with that length (RFC 1952, ISIZE).
func (c *content) fingerprint(size int64) uint64 {
	defer c.rest()
	start, _ := c.read(0, fingerprintBytes) // a damaged file is identified by what can be read
	length := binary.LittleEndian.AppendUint32(nil, uint32(size))
	switch {
	case !c.compressed:
		start = start[:min(int64(len(start)), size)]
	case !isZstd(c.file.Name()):
		_, _ = c.file.ReadAt(length, size-int64(len(length)))
	case len(start) == fingerprintBytes: // zstd omits the length if it reads from a pipe
		c.rest()
		n, _ := c.size()
		binary.LittleEndian.PutUint32(length, uint32(n))
	}
	if len(start) < fingerprintBytes {
		return hash(start)
	}
	return hash(start) ^ hash(length)
}
