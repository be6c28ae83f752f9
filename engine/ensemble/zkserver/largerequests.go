package zkserver

import (
	"errors"
	"sync/atomic"
)

// errLargeRequest closes a connection whose request would exceed LargeRequestBytesMax.
var errLargeRequest = errors.New("rejecting a large request: pending large requests would exceed zookeeper.largeRequestMaxBytes")

// largeRequests limits the total size of pending requests above a threshold, from receipt to
// response (ZooKeeperServer.checkRequestSizeWhenReceivingMessage). A request that does not fit
// closes its connection. This limit is an operator setting and is off by default. The node's memory
// is protected independently by the semaphores, which delay requests instead.
type largeRequests struct {
	threshold int // frame size in bytes; 0 disables the limit
	bytesMax  int64
	bytes     atomic.Int64
}

func (l *largeRequests) large(length int) bool { return l.threshold > 0 && length > l.threshold }

// fits reports whether a request would currently fit. It reserves nothing, so enter may still fail.
func (l *largeRequests) fits(length int) bool {
	return !l.large(length) || l.bytes.Load()+int64(length) <= l.bytesMax
}

// enter reserves space for a received request, or returns false if it does not fit. Pass the
// returned bytes, which are 0 for a small request, to leave.
func (l *largeRequests) enter(length int) (bytes int, ok bool) {
	if !l.large(length) {
		return 0, true
	}
	if l.bytes.Add(int64(length)) > l.bytesMax {
		l.bytes.Add(-int64(length))
		return 0, false
	}
	return length, true
}

func (l *largeRequests) leave(bytes int) {
	if bytes > 0 {
		l.bytes.Add(-int64(bytes))
	}
}
