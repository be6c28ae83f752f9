package sockio

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// directMax is the largest read or write that bypasses the scheduler. The runtime cannot preempt
// such a call, so the limit bounds the delay of a garbage collection.
const directMax = 256 << 10

// Direct returns a connection that behaves like c, but does not announce its reads and writes to
// Go's scheduler. If c is not a *net.TCPConn, Direct returns c.
//
// Package net treats every system call as one that may block. In an otherwise idle process, each
// call therefore wakes the runtime's monitor thread (sysmon), which then polls every 20 µs until the
// process is idle again. For a heartbeat, that costs more CPU time than the message itself. The
// announcement is unnecessary, because the sockets are nonblocking.
//
// While the monitor thread sleeps, goroutines are not preempted. It wakes at the next timer or the
// next ordinary system call. So use Direct only in a process whose timers fire often, or where a
// message does not start a long computation.
func Direct(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok || raceDetector {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	d := &direct{Conn: c, raw: raw}
	d.in.step, d.out.step = d.in.read, d.out.write
	return d
}

// direct is the connection that Direct returns.
type direct struct {
	net.Conn
	raw     syscall.RawConn
	in, out transfer
}

// transfer holds the arguments and results of one Read or Write, so that the callback for the
// network poller is allocated only once.
type transfer struct {
	step func(fd uintptr) bool

	mu    sync.Mutex // held for the whole Read or Write; protects the fields below
	b     []byte
	n     int
	errno syscall.Errno
}

// NetConn returns the underlying connection.
func (d *direct) NetConn() net.Conn { return d.Conn }

// Read implements net.Conn.
func (d *direct) Read(b []byte) (int, error) {
	if len(b) == 0 || len(b) > directMax {
		return d.Conn.Read(b)
	}
	t := &d.in
	t.mu.Lock()
	defer t.mu.Unlock()
	t.b, t.n, t.errno = b, 0, 0
	err := d.raw.Read(t.step)
	t.b = nil
	if err == nil && t.errno == 0 && t.n == 0 {
		return 0, io.EOF
	}
	return t.n, d.failure("read", err, t.errno)
}

// Write implements net.Conn.
func (d *direct) Write(b []byte) (int, error) {
	if len(b) == 0 || len(b) > directMax {
		return d.Conn.Write(b)
	}
	t := &d.out
	t.mu.Lock()
	defer t.mu.Unlock()
	t.b, t.n, t.errno = b, 0, 0
	err := d.raw.Write(t.step)
	t.b = nil
	return t.n, d.failure("write", err, t.errno)
}

// failure returns the error that package net would return for the poller's error or the system
// call's, or nil if neither failed.
func (d *direct) failure(op string, err error, errno syscall.Errno) error {
	switch {
	case errno != 0:
		err = os.NewSyscallError(op, errno)
	case err == nil:
		return nil
	}
	if polling, ok := err.(*net.OpError); ok { //nolint:errorlint // RawConn returns this type unwrapped
		err = polling.Err
	}
	return &net.OpError{Op: op, Net: "tcp", Source: d.LocalAddr(), Addr: d.RemoteAddr(), Err: err}
}

// read reads once. It returns false to make the poller wait for data.
func (t *transfer) read(fd uintptr) bool {
	for {
		n, _, errno := unix.RawSyscall(unix.SYS_READ, fd, uintptr(unsafe.Pointer(&t.b[0])), uintptr(len(t.b)))
		switch errno {
		case 0:
			t.n = int(n)
		case unix.EINTR:
			continue
		case unix.EAGAIN:
			return false
		}
		t.errno = errno
		return true
	}
}

// write writes until all bytes are sent. It returns false to make the poller wait for space in the
// socket buffer.
func (t *transfer) write(fd uintptr) bool {
	for t.n < len(t.b) {
		n, _, errno := unix.RawSyscall(unix.SYS_WRITE, fd, uintptr(unsafe.Pointer(&t.b[t.n])), uintptr(len(t.b)-t.n))
		switch errno {
		case 0:
			t.n += int(n)
		case unix.EINTR:
		case unix.EAGAIN:
			return false
		default:
			t.errno = errno
			return true
		}
	}
	return true
}
