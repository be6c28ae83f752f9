package server

import (
	"context"
	"sync/atomic"
)

// valve stops a connection's input for as long as the hub asks. The zero value is open.
type valve struct{ opened atomic.Pointer[chan struct{}] }

// set does not block.
func (v *valve) set(closed bool) {
	if closed {
		v.opened.CompareAndSwap(nil, new(make(chan struct{})))
	} else if opened := v.opened.Swap(nil); opened != nil {
		close(*opened)
	}
}

func (v *valve) isOpen() bool { return v.opened.Load() == nil }

// wait returns when the valve is open, or the context ends.
func (v *valve) wait(ctx context.Context) {
	if opened := v.opened.Load(); opened != nil {
		select {
		case <-*opened:
		case <-ctx.Done():
		}
	}
}
