package delivery

import (
	"math/bits"

	"cairn/engine/base/limits"
)

// bufferBytesMin is the size below which a buffer is not worth keeping.
const bufferBytesMin = 16 << 10

// Buffers keeps up to 4 MiB of large buffers for reuse, so that a backlog does not fill the heap
// with garbage. The zero value is ready to use. It is not safe for concurrent use.
type Buffers struct{ free [][]byte }

// Get returns an empty buffer with room for n bytes, and for at most twice as many.
func (b *Buffers) Get(n int) []byte {
	for i, buffer := range b.free {
		if n <= cap(buffer) && cap(buffer) <= 2*n {
			last := len(b.free) - 1
			b.free[i], b.free[last], b.free = b.free[last], nil, b.free[:last]
			return buffer[:0]
		}
	}
	if n < bufferBytesMin || n > limits.UplinkRoundBytesMax {
		return make([]byte, 0, n)
	}
	return make([]byte, 0, 1<<bits.Len(uint(n-1))) // with few sizes, most requests find a buffer
}

// Put takes ownership of a buffer that nothing refers to any more.
func (b *Buffers) Put(buffer []byte) {
	if cap(buffer) < bufferBytesMin {
		return
	}
	b.free = append(b.free, buffer)
	kept := 0
	for _, buffer := range b.free {
		kept += cap(buffer)
	}
	for kept > limits.UplinkRoundBytesMax*2 {
		kept -= cap(b.free[0])
		b.free[0], b.free = nil, b.free[1:]
	}
}
