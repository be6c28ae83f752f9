// Package descriptors keeps the last file descriptors of the process for short disk operations, such
// as a checkpoint or a segment roll. Those wait if no descriptor is free, so everything that holds a
// descriptor for long must leave some.
//
// The kernel always assigns the lowest free number. A new descriptor near the limit therefore proves
// that all lower ones are in use, and its holder gives it up again. This needs no counter, and also
// covers the descriptors that libraries open. The package has no state and no goroutine.
package descriptors

import (
	"errors"
	"net"
	"syscall"
)

// ErrExhausted means that a connection or file was closed again to keep the reserve free.
var ErrExhausted = errors.New("the node is near its limit on open files; raise it with `ulimit -Hn` or LimitNOFILE")

// Priority is how many quarters of the reserve a holder may use.
type Priority int

// The priorities. The last quarter of the reserve is only for short disk operations.
const (
	Ordinary Priority = iota // connections of clients, and files that stay open
	Operator                 // the HTTP port, so that health checks and `cairn doctor` work
	Response                 // segments that a fetch response is sending
	Peer                     // connections of other nodes
)

// UnauthenticatedMax returns how many descriptors one server may spend on silent connections, and
// again on logins in progress.
func UnauthenticatedMax() int { return max(Limit()/12, 1) }

// Max returns the lowest descriptor number that a holder may not keep.
func (p Priority) Max(limit int) int {
	reserve := min(max(limit/16, 64), 256, limit/4)
	return limit - reserve + reserve*int(p)/4
}

// Check returns ErrExhausted if the caller must close a connection or file that it has just opened.
func (p Priority) Check(c syscall.Conn) (err error) {
	if raw, closed := c.SyscallConn(); closed == nil {
		_ = raw.Control(func(fd uintptr) { // fails only after Close, which the next I/O reports
			if int(fd) >= p.Max(Limit()) {
				err = ErrExhausted
			}
		})
	}
	return err
}

// Exhausted reports whether the process can open no further descriptor.
func Exhausted() bool {
	fd, err := syscall.Open("/", syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	if err == nil {
		_ = syscall.Close(fd) // nothing was written
	}
	return Lacked(err)
}

// Lacked reports whether an operation has failed for lack of a descriptor.
func Lacked(err error) bool {
	_, lookup := errors.AsType[*net.DNSError](err) // it does not wrap its cause
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) || lookup && Exhausted()
}
