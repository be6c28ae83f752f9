package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
)

// Request parsing errors. Each of them closes the connection, because the bytes that follow cannot
// be trusted.
var (
	// ErrFrame means that a frame's length is out of range.
	ErrFrame = errors.New("invalid frame length")
	// ErrForeign means that the client uses another protocol, such as HTTP. It wraps ErrFrame.
	ErrForeign = fmt.Errorf("%w: the client is not using the Kafka protocol", ErrFrame)
	// ErrHeader means a request header that cannot be parsed.
	ErrHeader = errors.New("invalid request header")
	// ErrBody means that a request body does not match its API and version, or would decode into
	// too much memory for its size.
	ErrBody = errors.New("invalid request body")
)

// HeaderMin is the minimum length of a frame: API key, version and correlation id.
const HeaderMin = 8

// FrameLength decodes a frame's length prefix and checks it against bytesMax, which is lower for
// unauthenticated clients. Call it before allocating the frame.
func FrameLength(b [4]byte, bytesMax int) (int, error) {
	n := int32(binary.BigEndian.Uint32(b[:]))
	if n < HeaderMin || int64(n) > int64(bytesMax) {
		if other := otherProtocol(b); other != "" {
			return 0, fmt.Errorf("%w but %s", ErrForeign, other)
		}
		return 0, fmt.Errorf("%w: %d bytes, expected %d to %d", ErrFrame, n, HeaderMin, bytesMax)
	}
	return int(n), nil
}

// otherProtocol recognizes the first bytes of protocols that are often sent to the Kafka port by
// mistake. It returns "" for anything else.
func otherProtocol(b [4]byte) string {
	switch string(b[:]) {
	case "GET ", "HEAD", "POST", "PUT ":
		return "HTTP"
	}
	if b[0] == 22 && b[1] == 3 { // a TLS handshake record (RFC 8446, 5.1)
		return "TLS, which is not enabled on this listener"
	}
	return ""
}

// Frame is a pooled buffer that holds one request, without its length prefix.
type Frame struct {
	// B is the frame: request header and body.
	B     []byte
	class int8 // index of the frame's size class in FramePool, or -1 if it is not pooled
}

// frameClasses are the sizes in bytes of pooled frames. Larger frames are allocated on demand and
// garbage collected, because a pool of 100 MiB buffers would tie up a node's memory for one client.
var frameClasses = [...]int{256, 512, 1 << 10, 4 << 10, 16 << 10, 64 << 10, 256 << 10, 1<<20 + 64<<10}

// FramePool pools frames in a few size classes. The zero value is ready to use.
type FramePool struct {
	pools [len(frameClasses)]sync.Pool
}

// FrameCost returns the heap size of a frame of n bytes from FramePool.Get. The caller charges that
// size to its memory budget.
func FrameCost(n int) int {
	if c := frameClass(n); c >= 0 {
		return frameClasses[c]
	}
	return n
}

func frameClass(n int) int {
	for i, size := range frameClasses {
		if n <= size {
			return i
		}
	}
	return -1
}

// Get returns a frame of n bytes with arbitrary contents.
func (p *FramePool) Get(n int) *Frame {
	c := frameClass(n)
	if c < 0 {
		return &Frame{B: make([]byte, n), class: -1}
	}
	if f, ok := p.pools[c].Get().(*Frame); ok {
		f.B = f.B[:n]
		return f
	}
	return &Frame{B: make([]byte, n, frameClasses[c]), class: int8(c)}
}

// Put returns a frame to the pool. Its bytes must not be used afterwards.
func (p *FramePool) Put(f *Frame) {
	if f == nil || f.class < 0 {
		return
	}
	p.pools[f.class].Put(f)
}

// Fill reads the whole frame.
func (f *Frame) Fill(r io.Reader) error {
	_, err := io.ReadFull(r, f.B)
	return err
}
