package kafkaserver

import (
	"context"
	"crypto/x509"
	"errors"
	"net"
	"time"

	"cairn/platform/admission"
	"cairn/platform/listen"
)

// A node that has just started knows no topics, and its users and ACLs may be stale. It receives
// the current metadata within moments, once a majority of the ensemble's voters is reachable. Until
// then it would report existing topics as unknown and reject authorized clients, and clients treat
// those errors as fatal. So new connections wait until the node's metadata has been up to date
// once.

const (
	// catchUpMax is the longest that a new connection waits for the node's metadata to become up to
	// date. The connection is then closed so that the client tries another broker, because this
	// node may be cut off from the majority.
	catchUpMax   = 5 * time.Second
	catchUpPause = 100 * time.Millisecond // delay before retrying a failed sync with the ensemble
)

var errNotCaughtUp = errors.New("this node has just started and has not yet received the current topics and ACLs from a majority of the voters")

// catchUp is a channel that signals that a newly started node has received the current topics,
// users and ACLs.
type catchUp chan struct{} // closed once the node has caught up

// follow waits until this node's cluster metadata and users are up to date, and then closes the
// channel u. The function argument (Deps.Recent) syncs with the ensemble, and follow retries it
// until it succeeds.
func (u catchUp) follow(ctx context.Context, recent func(done func(error))) {
	for {
		done := make(chan error, 1)
		recent(func(err error) { done <- err })
		select {
		case err := <-done:
			if err == nil {
				close(u)
				return
			}
		case <-ctx.Done():
			return
		}
		select {
		case <-time.After(catchUpPause):
		case <-ctx.Done():
			return
		}
	}
}

// awaitCatchUp waits until the node's metadata is up to date, for at most catchUpMax. A node that has
// withdrawn receives no metadata, so it returns errWithdrawn instead of waiting.
func (s *Server) awaitCatchUp(ctx context.Context) error {
	select {
	case <-s.caughtUp: // the common case, which needs no timer
		return nil
	default:
	}
	if s.withdrawn.Load() != nil {
		return errWithdrawn
	}
	err := errNotCaughtUp
	admission.FromContext(ctx).Postpone(func() {
		select {
		case <-s.caughtUp:
			err = nil
		case <-time.After(catchUpMax):
		case <-ctx.Done():
		}
	})
	return err
}

// afterCatchUp wraps a connection handshake so that it first calls awaitCatchUp.
func (s *Server) afterCatchUp(next listen.Handshake) listen.Handshake {
	return func(ctx context.Context, c net.Conn) (net.Conn, *x509.Certificate, error) {
		err := s.awaitCatchUp(ctx)
		if errors.Is(err, errWithdrawn) {
			listen.Abort(c) // see withdraw.go
		}
		if err != nil {
			return nil, nil, err
		}
		return next(ctx, c)
	}
}
