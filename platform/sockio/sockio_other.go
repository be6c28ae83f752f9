//go:build !linux

package sockio

import (
	"errors"
	"net"
	"syscall"
	"time"

	"cairn/platform/vfs"
)

// Other systems use package net for all I/O, and have no statistics of connections.

// BacklogDefault is the argument of SetBacklog for the system's maximum.
const BacklogDefault = 1<<16 - 1

// SetBacklog needs Linux.
func SetBacklog(net.Listener, int) error { return errors.ErrUnsupported }

// Direct returns c.
func Direct(c net.Conn) net.Conn { return c }

// Delivers returns false, as for a connection that is not TCP.
func Delivers(net.Conn, time.Duration) bool { return false }

// Acknowledged returns false, as for a connection that is not TCP.
func Acknowledged(net.Conn) bool { return false }

// SegmentBytes returns 0, as for a connection that is not TCP.
func SegmentBytes(net.Conn) int { return 0 }

// Disconnected returns false, as for a connection that is not TCP.
func Disconnected(net.Conn) bool { return false }

func bytesAcknowledged(net.Conn) (bytes uint64, known bool) { return 0, false }

// rawSender only counts bytes and manages the write deadline, because conn stays nil.
type rawSender struct {
	w           *Writer
	conn        syscall.RawConn
	total       int64
	deadlineSet bool
}

func (*rawSender) init(syscall.RawConn)                          {}
func (*rawSender) cork(bool)                                     {}
func (*rawSender) writev(*gather) error                          { return errors.ErrUnsupported }
func (*rawSender) sendfile(*Part, vfs.Descriptor) (int64, error) { return 0, errors.ErrUnsupported }

type iovector struct{}

func (*iovector) reset() {}
