package kafkaserver

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/broker/group"
)

// confirmWaitMax is how long a read waits for the catalog to catch up. It is longer than an
// election in the ensemble. After it, the client gets NOT_COORDINATOR and looks for another node.
const confirmWaitMax = 2 * time.Second

// offsetReader reads committed offsets for one request.
//
// A coordinator that is cut off or paused does not know that it was replaced. It cannot acknowledge
// a commit, because its followers have left. A read writes nothing, however, and would return
// offsets older than those that its successor has acknowledged. So the catalog is first brought up
// to date, and the coordinator then compares its leader epoch with the catalog's.
type offsetReader struct {
	s                *Server
	r                *request
	checked, current bool
}

// fetch reads the offsets and calls done once. It may block the connection's reader goroutine for
// up to confirmWaitMax per request.
func (o *offsetReader) fetch(q *group.FetchOffsets, done func(group.Answer)) {
	if !o.checked {
		o.checked, o.current = true, o.awaitCatalog()
	}
	if !o.current {
		done(group.Refuse(q, kerr.NotCoordinator))
		return
	}
	o.s.deps.Groups.Ask(o.r.context(), q, done)
}

// awaitCatalog waits until the catalog reflects every election that preceded the request, and
// reports whether it succeeded.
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
