package host

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"
)

// A stream is a lasting connection between the instances of one service on two nodes. It begins like
// a query, and the service's own protocol follows the verdict.

// Accept sets the function that serves other nodes' streams with the given name. The connection is
// closed when the function returns.
func (h *Host) Accept(name string, serve func(net.Conn)) { h.acceptors.Store(name, serve) }

// Stream opens a stream to another node. ctx limits only the opening. The error wraps ErrUnreachable.
func (h *Host) Stream(ctx context.Context, node int32, name string) (net.Conn, error) {
	c, err := Dial(ctx, h.deps.Dial, node)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	if err := sendQuery(c, name, nil); err != nil {
		_ = c.Close() // err says more
		return nil, fmt.Errorf("%w: connect to node %d: %w", ErrUnreachable, node, err)
	}
	return c, nil
}

// serveStream returns false if no service accepts streams with this name.
func (h *Host) serveStream(c net.Conn, name string) bool {
	serve, ok := h.acceptors.Load(name)
	if ok && errors.Join(writeMessage(c, verdict{}), c.SetDeadline(time.Time{})) == nil {
		serve.(func(net.Conn))(c)
	}
	return ok
}
