package link

import (
	"cmp"
	"encoding/binary"
	"net"
	"time"
)

const (
	// copiedMax is the size of the largest message that is copied next to its length prefix. A
	// larger message is written from its own buffer.
	copiedMax = 16 << 10
	// chunkBytes is the size at which a buffer of copied messages is closed, and keptBytesMax is the
	// largest buffer that a lane keeps between writes.
	chunkBytes   = 64 << 10
	keptBytesMax = 4 << 10
)

// frames collects the messages and probes for a lane's next write. Small messages share a buffer, so
// that they take one system call and, with TLS, one record.
type frames struct {
	timeout time.Duration // of a write; 0 means idleMax
	full    net.Buffers   // precede tail
	tail    []byte
}

// add appends a message, which must not change until it is written.
func (f *frames) add(b []byte) {
	f.tail = binary.BigEndian.AppendUint32(f.tail, uint32(len(b)))
	if len(b) > copiedMax {
		f.full, f.tail = append(f.full, f.tail, b), nil
		return
	}
	if f.tail = append(f.tail, b...); len(f.tail) >= chunkBytes {
		f.full, f.tail = append(f.full, f.tail), nil
	}
}

// addProbe appends a probe, which is an empty message.
func (f *frames) addProbe() { f.add(nil) }

// writeTo writes and removes everything that was added.
func (f *frames) writeTo(c net.Conn) error {
	full, tail := f.full, f.tail
	if len(full) == 0 && len(tail) == 0 {
		return nil
	}
	if f.full, f.tail = nil, nil; cap(tail) <= keptBytesMax {
		f.tail = tail[:0]
	}
	_ = c.SetWriteDeadline(time.Now().Add(cmp.Or(f.timeout, idleMax)))
	for _, b := range full {
		if _, err := c.Write(b); err != nil {
			return err
		}
	}
	if len(tail) == 0 {
		return nil
	}
	_, err := c.Write(tail)
	return err
}
