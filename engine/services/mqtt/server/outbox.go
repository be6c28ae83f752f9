package server

import (
	"net"
	"slices"
	"sync"
	"time"
)

// A peer must read writeBytes within writeTimeout.
const (
	writeBytes   = 64 << 10
	writeTimeout = 2 * time.Minute
)

// outbox writes to a connection without blocking its callers, who bound its size. It has a goroutine
// and a buffer only while it has data, so that idle connections are cheap.
type outbox struct {
	conn net.Conn
	// These run on the writing goroutine: written after each write, and ended once, after the last
	// write or an error.
	written func(n int)
	ended   func(error)

	mu              sync.Mutex // protects the following; a leaf lock
	pending         []byte
	writing, sealed bool
}

// write queues the parts together, and borrows them.
func (o *outbox) write(parts ...[]byte) { o.add(false, parts) }

// seal queues the last data. Later calls do nothing.
func (o *outbox) seal(last []byte) { o.add(true, [][]byte{last}) }

func (o *outbox) add(seal bool, parts [][]byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.sealed {
		return
	}
	for _, part := range parts {
		o.pending = append(o.pending, part...)
	}
	if o.sealed = seal; !o.writing {
		o.writing = true
		go o.drain()
	}
}

func (o *outbox) drain() {
	var err error
	for {
		o.mu.Lock()
		data, sealed := o.pending, o.sealed || err != nil
		more := len(data) > 0 && err == nil
		o.pending, o.writing, o.sealed = nil, more, sealed
		o.mu.Unlock()
		if !more {
			if sealed {
				o.ended(err)
			}
			return
		}
		err = o.flush(data)
	}
}

func (o *outbox) flush(data []byte) error {
	for part := range slices.Chunk(data, writeBytes) {
		o.conn.SetWriteDeadline(time.Now().Add(writeTimeout))
		if _, err := o.conn.Write(part); err != nil {
			return err
		}
	}
	o.written(len(data))
	return nil
}
