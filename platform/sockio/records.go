package sockio

import (
	"net"
	"sync"
	"sync/atomic"
)

// Records is a connection that sits beneath TLS and batches TLS records. On its own, crypto/tls
// makes one system call for each 16 KiB record. With Records, a Writer sends the records for up to
// copyPiece bytes in one call.
type Records struct {
	net.Conn
	// writer, if not nil, can lift timeouts while it is sending.
	writer  *Writer
	sending atomic.Bool

	mu   sync.Mutex // held during writes to the connection, as in crypto/tls
	held *[]byte    // batch buffer; if nil, writes pass through
	used int
}

// heldBytes is the size of the batch buffer. It fits the TLS records for copyPiece bytes of
// payload, including 22 bytes of overhead for each record.
const heldBytes = copyPiece + 4<<10

var helds = sync.Pool{New: func() any { b := make([]byte, heldBytes); return &b }}

// NewRecords wraps c for use as the transport of a TLS connection.
func NewRecords(c net.Conn) *Records { return &Records{Conn: c} }

// NetConn returns the underlying connection.
func (r *Records) NetConn() net.Conn { return r.Conn }

// Write implements net.Conn.
func (r *Records) Write(b []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.held == nil {
		return r.write(b)
	}
	if r.used+len(b) > len(*r.held) {
		if err := r.flush(); err != nil {
			return 0, err
		}
		if len(b) > len(*r.held) {
			return r.write(b)
		}
	}
	r.used += copy((*r.held)[r.used:], b)
	return len(b), nil
}

// WriteBatched writes b to secure, the TLS connection on top of r, with one system call for many TLS
// records. Calls must not overlap.
func (r *Records) WriteBatched(secure net.Conn, b []byte) (int, error) {
	const record = 16 << 10 // maximum payload of a TLS record
	if len(b) <= record {
		return secure.Write(b)
	}
	// An empty write completes the handshake, whose records the peer needs at once. A Read must never
	// flush them instead: it would block while the peer waits for this side to read.
	if _, err := secure.Write(nil); err != nil {
		return 0, err
	}
	r.hold()
	n, err := secure.Write(b)
	if rerr := r.release(); err == nil && rerr != nil {
		n, err = 0, rerr
	}
	return n, err
}

// hold starts buffering writes until release is called.
func (r *Records) hold() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.held = helds.Get().(*[]byte)
}

func (r *Records) release() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	err := r.flush()
	helds.Put(r.held)
	r.held = nil
	return err
}

// flush writes the buffered records. mu must be held.
func (r *Records) flush() error {
	n := r.used
	if r.used = 0; n == 0 {
		return nil
	}
	_, err := r.write((*r.held)[:n])
	return err
}

// write hides from TLS the timeouts that the writer lifts, because TLS cannot continue after one.
func (r *Records) write(b []byte) (written int, err error) {
	for {
		n, err := r.Conn.Write(b[written:])
		if written += n; err == nil || !r.sending.Load() || r.writer == nil || !r.writer.resume(err) {
			return written, err
		}
	}
}

// recordsOf returns the Records beneath a TLS connection, or nil if there is none.
func recordsOf(c net.Conn) *Records {
	for {
		inner, wraps := c.(interface{ NetConn() net.Conn })
		if !wraps {
			return nil
		}
		c = inner.NetConn()
		if r, ok := c.(*Records); ok {
			return r
		}
	}
}
