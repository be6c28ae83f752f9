package zkdata

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/adler32"
	"io"

	"cairn/engine/ensemble/jute"
)

// ErrDamaged is wrapped by every error about a corrupt or malformed file.
var ErrDamaged = errors.New("corrupt ZooKeeper data")

// ErrTooLarge is wrapped by the error for a file that needs more memory than the caller allows.
var ErrTooLarge = errors.New("ZooKeeper data too large")

// bufferBytesMax is the maximum length of a string or buffer. It is far above any jute.maxbuffer
// used in practice.
const bufferBytesMax = 256 << 20

// source decodes jute from a stream and keeps a running checksum. Its error is sticky. It allocates
// as bytes arrive, so a false length cannot force a large allocation.
type source struct {
	r    *bufio.Reader
	at   int64
	sum  rollingSum
	left int64 // remaining memory budget, in bytes
	err  error
	buf  bytes.Buffer
}

// rollingSum is a running Adler-32 checksum, the same as java.util.zip.Adler32.
type rollingSum interface {
	io.Writer
	Sum32() uint32
}

func newSource(r io.Reader, bytesMax int64) *source {
	return &source{r: bufio.NewReaderSize(r, 64<<10), sum: adler32.New(), left: bytesMax}
}

func (s *source) fail(format string, args ...any) {
	if s.err == nil {
		s.err = fmt.Errorf("%w: %s at byte %d", ErrDamaged, fmt.Sprintf(format, args...), s.at)
	}
}

// spend charges n bytes to the memory budget.
func (s *source) spend(n int64) {
	if s.left -= n; s.left < 0 && s.err == nil {
		s.err = fmt.Errorf("%w: memory limit exceeded at byte %d", ErrTooLarge, s.at)
	}
}

// fixed reads n bytes, at most 16. The result is valid until the next call.
func (s *source) fixed(n int) []byte {
	var scratch [16]byte
	b := scratch[:n]
	if s.err != nil {
		return b
	}
	got, err := io.ReadFull(s.r, b)
	s.at += int64(got)
	if err != nil {
		s.cut(err)
		clear(b)
		return b
	}
	_, _ = s.sum.Write(b) // never fails
	return b
}

func (s *source) cut(err error) {
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		s.fail("unexpected end of file")
	} else if s.err == nil {
		s.err = fmt.Errorf("read error at byte %d: %w", s.at, err)
	}
}

func (s *source) int32() int32 { return int32(binary.BigEndian.Uint32(s.fixed(4))) }
func (s *source) int64() int64 { return int64(binary.BigEndian.Uint64(s.fixed(8))) }

// buffer reads a buffer into a new slice. It returns nil for a null buffer.
func (s *source) buffer() []byte {
	n := s.int32()
	if s.err != nil || n == -1 {
		return nil
	}
	if n < 0 || n > bufferBytesMax {
		s.fail("invalid length %d", n)
		return nil
	}
	s.spend(int64(n))
	if s.err != nil {
		return nil
	}
	s.buf.Reset()
	got, err := io.CopyN(&s.buf, s.r, int64(n))
	s.at += got
	if err != nil {
		s.cut(err)
		return nil
	}
	b := bytes.Clone(s.buf.Bytes())
	if b == nil {
		b = []byte{}
	}
	_, _ = s.sum.Write(b) // never fails
	if s.buf.Cap() > 1<<20 {
		s.buf = bytes.Buffer{} // do not retain a large buffer
	}
	return b
}

func (s *source) string() string { return string(s.buffer()) }

// acls reads an ACL list one element at a time.
func (s *source) acls() []jute.ACL {
	n := s.int32()
	if n < 0 {
		s.fail("invalid ACL count %d", n)
	}
	var acls []jute.ACL
	for ; n > 0 && s.err == nil; n-- {
		acls = append(acls, jute.ACL{Perms: s.int32(), ID: jute.ID{Scheme: s.string(), ID: s.string()}})
		s.spend(aclBytes)
	}
	return acls
}

// The estimated memory overhead of a znode and of an ACL entry, excluding their contents.
const (
	nodeBytes = 256
	aclBytes  = 64
)
