package api

import (
	"context"
	"io"
	"time"

	"cairn/engine/internal/services/host"
	"cairn/engine/limits"
)

// bufferedBody is a request body that is read into memory as a whole. Decoding it takes several times
// its size, so it must take one of a few slots to grow beyond limits.APIBodyBytesMax.
type bufferedBody struct {
	io.ReadCloser
	ctx   context.Context
	slots chan struct{}
	read  int
	taken bool
}

// Read implements io.Reader. It returns host.ErrBusy if no slot becomes free in time.
func (b *bufferedBody) Read(p []byte) (int, error) {
	if b.read > limits.APIBodyBytesMax && !b.taken {
		select {
		case b.slots <- struct{}{}:
			b.taken = true
		case <-time.After(limits.ServiceWaitMax):
			return 0, host.ErrBusy
		case <-b.ctx.Done():
			return 0, context.Cause(b.ctx)
		}
	}
	n, err := b.ReadCloser.Read(p)
	b.read += n
	return n, err
}

// release frees the slot. The request's handler must have returned.
func (b *bufferedBody) release() {
	if b.taken {
		<-b.slots
	}
}
