package card

import (
	"encoding/binary"
	"fmt"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The FUSE operations that a loop device needs from a single file (linux/fuse.h, protocol 7.31).
// A FUSE library would dispatch each request to another goroutine. That costs CPU time, which the
// measured programs need, and makes the delays less exact.
const (
	opForget      = 2
	opGetattr     = 3
	opOpen        = 14
	opRead        = 15
	opWrite       = 16
	opFsync       = 20
	opInit        = 26
	opInterrupt   = 36
	opBatchForget = 42
)

const (
	requestHeaderBytes  = 40 // struct fuse_in_header
	writeHeaderBytes    = 40 // struct fuse_write_in
	responseHeaderBytes = 16 // struct fuse_out_header
	transferBytesMax    = 1 << 20
)

var native = binary.NativeEndian

// server answers the kernel's requests for the card's file.
type server struct {
	dirty       int // bytes written since the image was last written back
	fuse, image int // file descriptors
	size        int64
	model       atomic.Pointer[Model]
	timing      timing
}

// serve handles requests one at a time until the kernel releases the file.
func (s *server) serve() error {
	request, response := make([]byte, 2*transferBytesMax), make([]byte, 2*transferBytesMax)
	for {
		// Raw system calls keep Go's scheduler from waking other threads for each request.
		n, _, errno := unix.RawSyscall(unix.SYS_READ, uintptr(s.fuse), uintptr(unsafe.Pointer(&request[0])), uintptr(len(request)))
		switch errno {
		case 0:
		case unix.EINTR, unix.ENOENT:
			continue
		case unix.ENODEV, unix.ECONNABORTED:
			return nil
		default:
			return fmt.Errorf("read a FUSE request: %w", errno)
		}
		begin := time.Now()
		op := native.Uint32(request[4:])
		if op == opForget || op == opBatchForget || op == opInterrupt {
			continue // these requests have no response
		}
		s.timing.model = *s.model.Load()
		size, cost, errno := s.handle(op, request[requestHeaderBytes:n], response[responseHeaderBytes:])
		s.timing.delay(begin, cost, time.Now, sleep)
		native.PutUint32(response, uint32(responseHeaderBytes+size))
		native.PutUint32(response[4:], -uint32(errno))
		copy(response[8:16], request[8:16]) // the request's ID
		if _, err := unix.Write(s.fuse, response[:responseHeaderBytes+size]); err != nil && err != unix.ENOENT {
			return fmt.Errorf("write a FUSE response: %w", err)
		}
	}
}

// handle executes one request. It returns the size of the response in out, and the model's time.
func (s *server) handle(op uint32, in, out []byte) (size int, cost time.Duration, errno unix.Errno) {
	clear(out[:128])
	switch op {
	case opInit: // struct fuse_init_out
		const bigWrites, maxPages = 1 << 5, 1 << 22
		native.PutUint32(out[0:], 7)
		native.PutUint32(out[4:], 31)
		native.PutUint32(out[12:], bigWrites|maxPages)
		native.PutUint32(out[20:], transferBytesMax)
		native.PutUint16(out[28:], uint16(transferBytesMax/unix.Getpagesize()))
		return 64, 0, 0
	case opGetattr: // struct fuse_attr_out
		native.PutUint64(out[0:], 3600) // seconds for which the attributes stay valid
		native.PutUint64(out[16:], 1)   // inode
		native.PutUint64(out[24:], uint64(s.size))
		native.PutUint32(out[76:], unix.S_IFREG|0o600)
		native.PutUint32(out[80:], 1) // links
		return 104, 0, 0
	case opOpen: // struct fuse_open_out
		const directIO = 1 // without it, the page cache would absorb the loop device's writes
		native.PutUint32(out[8:], directIO)
		return 16, 0, 0
	case opRead:
		n, err := unix.Pread(s.image, out[:native.Uint32(in[16:])], int64(native.Uint64(in[8:])))
		if err != nil {
			return 0, 0, unix.EIO
		}
		return n, 0, 0
	case opWrite:
		position, data := int64(native.Uint64(in[8:])), in[writeHeaderBytes:]
		if n, err := unix.Pwrite(s.image, data, position); err != nil || n != len(data) {
			return 0, 0, unix.EIO
		}
		s.writeBack(len(data))
		native.PutUint32(out, uint32(len(data)))
		return 8, s.timing.write(position, int64(len(data))), 0
	case opFsync:
		return 0, s.timing.flush(), 0
	}
	return 0, 0, unix.ENOSYS
}

// writeBack keeps the image out of the machine's dirty pages, as the content of a real card is.
func (s *server) writeBack(written int) {
	const dirtyMax = 512 << 10
	if s.dirty += written; s.dirty >= dirtyMax {
		s.dirty = 0
		go unix.SyncFileRange(s.image, 0, 0, unix.SYNC_FILE_RANGE_WRITE) //nolint:errcheck // nothing depends on it
	}
}

// sleep blocks the thread. time.Sleep is only exact to about a millisecond.
func sleep(d time.Duration) {
	spec := unix.NsecToTimespec(int64(d))
	_, _, _ = unix.RawSyscall(unix.SYS_NANOSLEEP, uintptr(unsafe.Pointer(&spec)), 0, 0)
}
