package kafkaserver

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/broker/group"
)

// confirmWaitMax is how long OffsetFetch waits for this node's cluster metadata to become up to
// date. It is longer than a leader election in the ensemble takes. After this timeout, the client
// gets NOT_COORDINATOR and looks for another node.
const confirmWaitMax = 2 * time.Second

// offsetReader reads committed offsets for one OffsetFetch request, and guards against stale
// results.
//
// A group coordinator that is cut off or paused does not know that it was replaced. It cannot
// acknowledge a commit, because its followers no longer replicate from it. A read involves no
// followers, however, and would return offsets older than those that the new coordinator has
// acknowledged. So offsetReader first brings this node's cluster metadata up to date, and the
// coordinator then checks its leader epoch against that metadata.
type offsetReader struct {
	s                *Server
	r                *request
	checked, current bool
}

// fetch reads the offsets and calls the done callback once. It may block the connection's reader
// goroutine for up to confirmWaitMax per request.
func (o *offsetReader) fetch(q *group.FetchOffsets, done func(group.Response)) {
	if !o.checked {
		o.checked, o.current = true, o.awaitCatalog()
	}
	if !o.current {
		done(group.Refuse(q, kerr.NotCoordinator))
		return
	}
	o.s.deps.Groups.Submit(o.r.context(), q, done)
}

// awaitCatalog waits until this node's cluster metadata reflects every leader election that
// preceded the request, and reports whether it succeeded.
func (o *offsetReader) awaitCatalog() bool {
	deps := &o.s.deps
	if deps.Serving != nil && !deps.Serving() {
		return false
	}
	if deps.Recent == nil {
		return true
	}
	ctx, cancel := context.WithTimeout(o.r.context(), confirmWaitMax)
	defer cancel()
	result := make(chan error, 1)
	deps.Recent(func(err error) { result <- err })
	select {
	case err := <-result:
		return err == nil
	case <-ctx.Done():
		return false
	}
}
