package route

import (
	"io"

	"cairn/engine/base/limits"
)

// bufferedBody is a request body that is read into memory as a whole. Decoding it takes several times
// its size, so it must take one of a few slots to grow beyond limits.APIBodyBytesMax.
type bufferedBody struct {
	io.ReadCloser
	reserve func() (free func(), err error)
	free    func() // nil until a slot is reserved
	read    int
}

// Read implements io.Reader. It returns host.ErrBusy if no slot becomes free in time.
func (b *bufferedBody) Read(p []byte) (int, error) {
	if b.read > limits.APIBodyBytesMax && b.free == nil {
		var err error
		if b.free, err = b.reserve(); err != nil {
			return 0, err
		}
	}
	n, err := b.ReadCloser.Read(p)
	b.read += n
	return n, err
}

// release frees the slot. The request's handler must have returned.
func (b *bufferedBody) release() {
	if b.free != nil {
		b.free()
	}
}
