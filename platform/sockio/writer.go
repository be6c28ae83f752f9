package sockio

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"cairn/platform/vfs"
)

const (
	// SendfileMin is the minimum length of a file range that is sent by sendfile. Below about 32
	// KiB, copying (a pread into a pooled buffer and one write) costs the sender no more CPU than
	// sendfile, and costs the receiver less. (Measured over loopback with ranges of 16 KiB, 64 KiB
	// and 1 MiB.)
	SendfileMin = 32 << 10

	// copyPiece is the chunk size for data that must be copied through memory. Larger chunks gain
	// little: copying 1 MiB in one chunk was measured to be only 6 % faster.
	copyPiece = 128 << 10
)

// Errors that callers distinguish. After any error from Send, part of the response may have been
// sent, so the caller must close the connection.
var (
	// ErrTruncated means that a file is shorter than its Part says, because it was truncated during
	// the send.
	ErrTruncated = errors.New("file is shorter than the range to send")
	// ErrStalled means that the peer accepted no data for Config.StallTimeout.
	ErrStalled = errors.New("peer is not reading")
)

// Part is one section of a response. If File is nil, the section is Bytes. Otherwise it is Length
// bytes of File, starting at Position. Both are borrowed until Send returns, and the file must stay
// open until then.
//
// The range of the file must not be overwritten before the peer has acknowledged it: sendfile gives
// the socket the file's own pages, not copies.
type Part struct {
	Bytes    []byte
	File     vfs.File
	Position int64
	Length   int64
}

// Config configures a Writer.
type Config struct {
	// StallTimeout is how long Send may make no progress before it fails with ErrStalled. On a
	// connection that is not plain TCP, such as TLS, it is the timeout for writing each 128 KiB
	// chunk. Zero means no limit.
	StallTimeout time.Duration
	// AllowSlow, if not nil, is called when StallTimeout expires although the peer still acknowledges
	// data, as on a slow link. If it returns true, the timeout restarts.
	AllowSlow func() bool
	// SendfileMin, if not 0, overrides the package's default minimum length for sendfile.
	SendfileMin int64
	// Counters, if not nil, receives the Writer's statistics. Many Writers may share one Counters.
	Counters *Counters
	// Now is the clock of the connection's deadlines; nil means time.Now.
	Now func() time.Time
}

// Counters counts the bytes sent, by method. It is safe for concurrent use.
type Counters struct {
	memory, sendfile, copied, sends, stalls atomic.Uint64
}

// MemoryBytes returns the number of bytes sent from Part.Bytes.
func (c *Counters) MemoryBytes() uint64 { return c.memory.Load() }

// SendfileBytes returns the number of file bytes sent by sendfile.
func (c *Counters) SendfileBytes() uint64 { return c.sendfile.Load() }

// CopiedBytes returns the number of file bytes that were copied through memory.
func (c *Counters) CopiedBytes() uint64 { return c.copied.Load() }

// Sends returns the number of responses started.
func (c *Counters) Sends() uint64 { return c.sends.Load() }

// Stalls returns the number of responses that failed with ErrStalled.
func (c *Counters) Stalls() uint64 { return c.stalls.Load() }

// Writer sends responses on one connection. While it is in use, it owns the write deadline and must
// be the connection's only writer. An idle Writer holds no buffer.
type Writer struct {
	conn    net.Conn
	records *Records // batches the records of a TLS connection; nil for other connections
	cfg     Config

	// mu keeps two responses from interleaving. Send holds it while it waits for the peer.
	mu     sync.Mutex
	err    error         // the first failure; every later Send returns it
	out    *gather       // data queued for the next write of the Send in progress
	raw    rawSender     // raw.conn is nil unless conn is plain TCP
	staged stagedSums    // how many of the queued bytes came from memory, and how many from files
	acked  atomic.Uint64 // what the peer had acknowledged at the last timeout
}

// stagedSums holds byte counts that are added to Counters once the bytes are written.
type stagedSums struct{ memory, copied uint64 }

// NewWriter returns a Writer for a connection. Only a *net.TCPConn counts as plain TCP and can use
// sendfile. A wrapping connection may need to see the bytes (TLS encrypts them), so they are
// copied.
func NewWriter(conn net.Conn, cfg Config) *Writer {
	if cfg.SendfileMin <= 0 {
		cfg.SendfileMin = SendfileMin
	}
	if cfg.Counters == nil {
		cfg.Counters = &Counters{}
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	w := &Writer{conn: conn, records: recordsOf(conn), cfg: cfg}
	w.raw.w = w
	if w.records != nil && cfg.AllowSlow != nil {
		w.records.writer = w
	}
	if tcp, ok := conn.(*net.TCPConn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			w.raw.init(raw)
		}
	}
	return w
}

// Send writes all parts in order, and returns the number of bytes written. It blocks while another
// Send of this Writer runs, and while the peer is slow; closing the connection unblocks it.
//
// The error wraps a file error, a connection error, ErrTruncated or ErrStalled. Every later Send
// returns the same error.
func (w *Writer) Send(parts []Part) (sent int64, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err != nil {
		return 0, w.err
	}
	w.cfg.Counters.sends.Add(1)
	before := w.raw.total
	w.out = takeGather()
	// For a large response that must be copied, use the large buffer from the start, so that the
	// header and the payload share one write.
	w.out.long = w.raw.conn == nil && longerThan(parts, SendfileMin)
	for i := range parts {
		if err = w.part(&parts[i], i == len(parts)-1); err != nil {
			break
		}
	}
	if err == nil {
		err = w.flush()
	}
	w.raw.cork(false)
	w.out.free()
	w.out, w.staged = nil, stagedSums{}
	if clearErr := w.raw.clearDeadline(); err == nil {
		err = clearErr
	}
	sent = w.raw.total - before
	if err != nil {
		w.err = w.explain(err, sent)
		return sent, w.err
	}
	return sent, nil
}

func longerThan(parts []Part, n int64) bool {
	for i := range parts {
		n -= int64(len(parts[i].Bytes)) + max(parts[i].Length, 0)
	}
	return n < 0
}

// part handles one Part of a response. It sends a large file range at once, and queues other data
// for the next Writer.flush.
func (w *Writer) part(p *Part, last bool) error {
	switch {
	case p.File == nil:
		return w.memory(p.Bytes, last)
	case p.Position < 0 || p.Length < 0:
		return fmt.Errorf("invalid file part of %d bytes at position %d", p.Length, p.Position)
	case p.Length >= w.cfg.SendfileMin && w.raw.conn != nil:
		if d, ok := p.File.(vfs.Descriptor); ok {
			return w.sendfile(p, d)
		}
	}
	return w.copyFile(p.File, p.Position, p.Length)
}

// memory queues a byte slice for the next write. If the connection cannot use writev, small slices
// are copied into one buffer.
func (w *Writer) memory(b []byte, last bool) error {
	if len(b) == 0 {
		return nil
	}
	if w.raw.conn == nil && (!last || w.out.used > 0) && len(b) <= copyPiece/2 {
		return w.join(b)
	}
	if w.out.full() {
		if err := w.flush(); err != nil {
			return err
		}
	}
	w.out.add(b)
	w.staged.memory += uint64(len(b))
	return nil
}

// join copies b to the end of the data that is queued for the next write.
func (w *Writer) join(b []byte) error {
	for len(b) > 0 {
		space, err := w.space(len(b))
		if err != nil {
			return err
		}
		n := copy(space, b)
		w.out.take(n)
		w.staged.memory += uint64(n)
		b = b[n:]
	}
	return nil
}

// copyFile reads a file range into the buffer and sends it, one chunk at a time. It leaves the last
// chunk unsent in the buffer, so that the chunk shares a write with the data that follows.
func (w *Writer) copyFile(file vfs.File, position, length int64) error {
	for length > 0 {
		space, err := w.space(int(min(length, copyPiece)))
		if err != nil {
			return err
		}
		n, err := file.ReadAt(space[:min(length, int64(len(space)))], position)
		if err != nil && (!errors.Is(err, io.EOF) || n == 0) {
			if errors.Is(err, io.EOF) {
				err = ErrTruncated
			}
			return fmt.Errorf("read file at position %d, %d bytes left: %w", position, length, err)
		}
		w.out.take(n)
		w.staged.copied += uint64(n)
		position, length = position+int64(n), length-int64(n)
	}
	return nil
}

// space returns at least one byte of buffer space, and at most the requested size. It flushes first
// if the buffer is full, or so nearly full that the system calls would be small.
func (w *Writer) space(want int) ([]byte, error) {
	if left := copyPiece - w.out.used; w.out.full() || left < min(want, SendfileMin) {
		if err := w.flush(); err != nil {
			return nil, err
		}
	}
	return w.out.space(want), nil
}

// sendfile writes the queued data and then sends a file range. If the file system does not support
// sendfile, the range is copied.
//
// Each system call would end a packet, and wake the peer for a part of the response. So the socket
// is corked until the end of the Send. MSG_MORE would not join the bytes after the range.
func (w *Writer) sendfile(p *Part, d vfs.Descriptor) error {
	w.raw.cork(true)
	if err := w.flush(); err != nil {
		return err
	}
	n, err := w.raw.sendfile(p, d)
	w.cfg.Counters.sendfile.Add(uint64(n))
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.ENOSYS) || errors.Is(err, syscall.EOPNOTSUPP) {
		return w.copyFile(p.File, p.Position+n, p.Length-n)
	}
	return err
}

// flush writes the queued data.
func (w *Writer) flush() (err error) {
	if w.out.n == 0 {
		return nil
	}
	if w.raw.conn != nil {
		err = w.raw.writev(w.out)
	} else {
		err = w.writeEach()
	}
	if err == nil {
		w.cfg.Counters.memory.Add(w.staged.memory)
		w.cfg.Counters.copied.Add(w.staged.copied)
	}
	w.out.reset()
	w.staged = stagedSums{}
	return err
}

// writeEach writes the queued data to a connection that is not plain TCP, in chunks that each get
// their own deadline. A single deadline for a large write could expire although the peer is making
// progress, and a TLS connection is unusable after a write has missed its deadline.
func (w *Writer) writeEach() error {
	for _, b := range w.out.parts() {
		for len(b) > 0 {
			piece := b[:min(len(b), copyPiece)]
			if err := w.raw.extendDeadline(); err != nil {
				return err
			}
			n, err := w.writePiece(piece)
			w.raw.total += int64(n)
			if err != nil {
				return err
			}
			b = b[n:]
		}
	}
	return nil
}

// writePiece writes one chunk of at most copyPiece bytes, batching its TLS records into one system
// call.
func (w *Writer) writePiece(b []byte) (int, error) {
	if w.records == nil {
		return w.conn.Write(b)
	}
	w.records.sending.Store(true)
	defer w.records.sending.Store(false)
	return w.records.WriteBatched(w.conn, b)
}

// resume reports whether a write may continue after its error, and if so restarts the timeout. A
// socket becomes writable only once much of its buffer is free, so writes alone do not show progress.
func (w *Writer) resume(err error) bool {
	const progressMin = 4 << 10
	if w.cfg.AllowSlow == nil || !errors.Is(err, os.ErrDeadlineExceeded) {
		return false
	}
	acked, known := bytesAcknowledged(w.conn)
	return known && acked-w.acked.Swap(acked) >= progressMin && w.cfg.AllowSlow() &&
		w.conn.SetWriteDeadline(w.cfg.Now().Add(w.cfg.StallTimeout)) == nil
}

// explain adds the peer's address to an error, and turns a missed deadline into ErrStalled.
func (w *Writer) explain(err error, sent int64) error {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		w.cfg.Counters.stalls.Add(1)
		err = fmt.Errorf("no progress for %v: %w", w.cfg.StallTimeout, ErrStalled)
	}
	return fmt.Errorf("send to %v after %d bytes: %w", w.conn.RemoteAddr(), sent, err)
}
