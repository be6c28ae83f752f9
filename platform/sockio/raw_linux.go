package sockio

import (
	"fmt"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"cairn/platform/vfs"
)

// sendfileMax is the maximum length of one sendfile call. It keeps the count within a 32-bit int,
// and limits how long a thread blocks in the kernel.
const sendfileMax = 4 << 20

// rawSender makes system calls on the connection's descriptor. To avoid allocating on each send, it
// creates its callbacks (the steps) once and passes their arguments in fields.
type rawSender struct {
	w *Writer // the Writer that contains this rawSender
	// conn is nil if the connection is not plain TCP. The rawSender then only counts bytes and
	// manages the write deadline.
	conn syscall.RawConn
	// total is the number of bytes written to the connection so far, by any method.
	total int64
	// deadlineSet means that a write deadline is set and must be cleared at the end of the Send.
	deadlineSet bool

	// corked means that TCP_CORK is set, and must be cleared at the end of the Send.
	corked bool

	writevStep, sendfileStep func(fd uintptr) bool
	corkStep                 func(fd uintptr)

	// Arguments and results of the current step.
	progress bool // bytes were written since the deadline was set
	err      error
	out      *gather
	file     uintptr
	source   vfs.Descriptor
	offset   int64
	left     int64
}

func (r *rawSender) init(conn syscall.RawConn) {
	r.conn = conn
	r.writevStep, r.sendfileStep = r.stepWritev, r.stepSendfile
	r.corkStep = r.stepCork
}

// cork sets or clears TCP_CORK. While it is set, the kernel sends only full packets, or a partial
// one after 200 ms. Errors are ignored, because they leave at most that delay.
func (r *rawSender) cork(on bool) {
	if r.corked != on {
		r.corked = on
		_ = r.conn.Control(r.corkStep)
	}
}

func (r *rawSender) stepCork(fd uintptr) {
	value := 0
	if r.corked {
		value = 1
	}
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_CORK, value)
}

// writev sends all slices that are queued in the gather.
func (r *rawSender) writev(out *gather) error {
	r.out = out
	out.iov.set(out.parts())
	err := r.run(r.writevStep)
	r.out = nil
	return err
}

// run has the network poller call the step function whenever the socket is writable, until the
// function returns true.
func (r *rawSender) run(step func(fd uintptr) bool) error {
	r.err, r.progress = nil, true
	if r.deadlineSet {
		// A write deadline is left from an earlier wait in this Send. Restart it, because the time
		// since then was spent reading a file, not waiting for the peer.
		if err := r.extendDeadline(); err != nil {
			return err
		}
	}
	err := r.conn.Write(step)
	for err != nil && r.w.resume(err) {
		err = r.conn.Write(step)
	}
	if err != nil {
		return err
	}
	return r.err
}

// stepWritev writes until everything is sent, and returns true. If the socket buffer fills up it
// returns false, and the poller calls it again when the socket is writable.
func (r *rawSender) stepWritev(fd uintptr) bool {
	for !r.out.iov.empty() {
		n, errno := r.out.iov.sendmsg(fd, unix.MSG_NOSIGNAL)
		switch errno {
		case 0:
			r.took(int64(n))
			r.out.iov.advance(n)
		case unix.EINTR:
		case unix.EAGAIN:
			return r.full()
		default:
			r.err = fmt.Errorf("sendmsg: %w", errno)
			return true
		}
	}
	return true
}

// sendfile sends a file range and returns the number of bytes sent.
func (r *rawSender) sendfile(p *Part, d vfs.Descriptor) (int64, error) {
	r.file, r.offset, r.left = d.Fd(), p.Position, p.Length
	r.source = d
	err := r.run(r.sendfileStep)
	r.source = nil
	// The descriptor is only a number. Keep the file alive until here, or its finalizer could close
	// the descriptor.
	runtime.KeepAlive(p.File)
	return p.Length - r.left, err
}

// stepSendfile is like stepWritev for a file range. It passes an explicit offset and never uses the
// file's own offset, which is shared.
func (r *rawSender) stepSendfile(fd uintptr) bool {
	for r.left > 0 {
		pending := vfs.BeginOn(r.source) // the socket never blocks, so any wait is for the disk
		n, err := unix.Sendfile(int(fd), int(r.file), &r.offset, int(min(r.left, sendfileMax)))
		pending.End()
		switch {
		case err == nil && n > 0:
			r.left -= int64(n)
			r.took(int64(n))
		case err == nil:
			r.err = fmt.Errorf("sendfile at position %d, %d bytes left: %w", r.offset, r.left, ErrTruncated)
			return true
		case err == unix.EINTR:
		case err == unix.EAGAIN:
			return r.full()
		default:
			r.err = fmt.Errorf("sendfile at position %d: %w", r.offset, err)
			return true
		}
	}
	return true
}

func (r *rawSender) took(n int64) {
	r.total += n
	r.progress = true
}

// full handles a full socket buffer. It returns false to make the poller wait, or true if setting
// the deadline failed. The write deadline restarts only if bytes were sent since it was last set. A
// response that fits into the socket buffer never sets a deadline.
func (r *rawSender) full() (done bool) {
	if !r.progress {
		return false
	}
	r.progress = false
	r.err = r.extendDeadline()
	return r.err != nil
}

// iovector is a list of slices in the form that sendmsg(2) requires.
type iovector struct {
	list    [gatherMax]unix.Iovec
	from, n int // list[from:n] is still to be sent
	bytes   int // the size of the whole list
	header  unix.Msghdr
}

func (v *iovector) set(parts [][]byte) {
	v.from, v.n, v.bytes = 0, len(parts), 0
	for i, b := range parts {
		v.bytes += len(b)
		v.list[i].Base = unsafe.SliceData(b)
		v.list[i].SetLen(len(b))
	}
}

func (v *iovector) reset() {
	clear(v.list[:v.n])
	v.from, v.n = 0, 0
	v.header = unix.Msghdr{}
}

func (v *iovector) empty() bool { return v.from == v.n }

// advance drops the bytes that were sent from the front of the list.
func (v *iovector) advance(sent int) {
	for v.from < v.n {
		io := &v.list[v.from]
		if uint64(sent) < uint64(io.Len) {
			io.Base = (*byte)(unsafe.Add(unsafe.Pointer(io.Base), sent))
			io.SetLen(int(io.Len) - sent)
			return
		}
		sent -= int(io.Len)
		v.from++
	}
}

// sendmsg is writev with flags. The wrapper in package unix is not used because it allocates on
// each call. The call cannot block, so a small one bypasses the scheduler (see Direct).
func (v *iovector) sendmsg(fd uintptr, flags int) (int, syscall.Errno) {
	v.header.Iov = &v.list[v.from]
	v.header.SetIovlen(v.n - v.from)
	if v.bytes > directMax {
		n, _, errno := unix.Syscall(unix.SYS_SENDMSG, fd, uintptr(unsafe.Pointer(&v.header)), uintptr(flags))
		return int(n), errno
	}
	n, _, errno := unix.RawSyscall(unix.SYS_SENDMSG, fd, uintptr(unsafe.Pointer(&v.header)), uintptr(flags))
	return int(n), errno
}
