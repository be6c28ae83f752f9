package jute

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// ErrMalformed is wrapped by every decoding error.
var ErrMalformed = errors.New("malformed jute")

// Limits on frames (BinaryInputArchive, NIOServerCnxn).
const (
	// MaxBufferDefault is ZooKeeper's default for jute.maxbuffer: the maximum packet size in bytes,
	// excluding the length prefix.
	MaxBufferDefault = 0xfffff
	// MultiOpsMax is the maximum number of operations in one multi. ZooKeeper limits only the
	// frame's size. This limit keeps a frame of tiny operations from taking many times its size in
	// memory.
	MultiOpsMax = 1 << 15
)

// CheckFrame returns an error if a packet's length is negative or above jute.maxbuffer. ZooKeeper
// closes the connection without a response in that case.
func CheckFrame(length int32, maxBuffer int) error {
	if length < 0 || int64(length) > int64(maxBuffer) {
		return fmt.Errorf("%w: packet of %d bytes, jute.maxbuffer is %d", ErrMalformed, length, maxBuffer)
	}
	return nil
}

// Reader decodes primitives from a frame. Its error is sticky: after the first error, every method
// returns a zero value. A caller can therefore decode a whole record and check Err once.
type Reader struct {
	b   []byte
	off int
	err error
}

// NewReader returns a Reader for b, which it does not copy.
func NewReader(b []byte) *Reader { return &Reader{b: b} }

// Reset makes the reader start over on b.
func (r *Reader) Reset(b []byte) { *r = Reader{b: b} }

// Err returns the first error, or nil.
func (r *Reader) Err() error { return r.err }

// Remaining returns the number of unread bytes.
func (r *Reader) Remaining() int { return len(r.b) - r.off }

// Offset returns the number of bytes read so far.
func (r *Reader) Offset() int { return r.off }

// Rest returns the unread bytes without consuming or copying them.
func (r *Reader) Rest() []byte { return r.b[r.off:] }

// Fail sets the reader's error to a formatted ErrMalformed, unless it already has an error.
func (r *Reader) Fail(format string, args ...any) {
	if r.err == nil {
		r.err = fmt.Errorf("%w: %s at byte %d of %d", ErrMalformed, fmt.Sprintf(format, args...), r.off, len(r.b))
	}
}

func (r *Reader) take(n int, what string) []byte {
	if r.err != nil {
		return nil
	}
	if n > r.Remaining() {
		r.Fail("truncated %s (bytes needed: %d, remaining: %d)", what, n, r.Remaining())
		return nil
	}
	b := r.b[r.off : r.off+n : r.off+n]
	r.off += n
	return b
}

// Int32 reads an int.
func (r *Reader) Int32() int32 {
	b := r.take(4, "int")
	if b == nil {
		return 0
	}
	return int32(binary.BigEndian.Uint32(b))
}

// Int64 reads a long.
func (r *Reader) Int64() int64 {
	b := r.take(8, "long")
	if b == nil {
		return 0
	}
	return int64(binary.BigEndian.Uint64(b))
}

// Bool reads a boolean: any byte but zero is true, as in Java's DataInput.
func (r *Reader) Bool() bool {
	b := r.take(1, "boolean")
	return b != nil && b[0] != 0
}

// Buffer reads a buffer. The result points into the frame. It is nil for a null buffer, which is
// distinct from an empty one.
func (r *Reader) Buffer() []byte {
	n := r.Int32()
	if r.err != nil || n == -1 {
		return nil
	}
	if n < 0 {
		r.Fail("invalid buffer length %d", n)
		return nil
	}
	return r.take(int(n), "buffer")
}

// String reads a ustring and returns a copy. A null string is returned as "".
func (r *Reader) String() string { return string(r.Buffer()) }

// Count reads the element count of a vector. It verifies that the remaining bytes can hold that
// many elements of at least elementMin bytes, so the count is safe to allocate. It returns -1 for a
// null vector, and 0 after an error.
func (r *Reader) Count(elementMin int) int {
	n := r.Int32()
	switch {
	case r.err != nil:
		return 0
	case n == -1:
		return -1
	case n < 0:
		r.Fail("invalid vector length %d", n)
		return 0
	case int64(n)*int64(elementMin) > int64(r.Remaining()):
		r.Fail("truncated vector (elements: %d, minimum element size: %d, bytes remaining: %d)", n, elementMin, r.Remaining())
		return 0
	}
	return int(n)
}

// Strings reads a vector of ustring; nil is the null vector.
func (r *Reader) Strings() []string {
	n := r.Count(4)
	if n < 0 || r.err != nil {
		return nil
	}
	s := make([]string, n)
	for i := range s {
		s[i] = r.String()
	}
	if r.err != nil {
		return nil
	}
	return s
}
