package host

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"time"

	"cairn/engine/auth/policy"
	"cairn/engine/base/limits"
	"cairn/engine/kafka/retry"
)

// A connection to another node's broker uses the link protocol link.Service. It starts with a
// greeting from the dialing node and a verdict from the other node. Each is a 2-byte big-endian length
// followed by JSON. If the verdict has no error, the Kafka protocol follows, or the response
// to the greeting's query (query.go).
//
// A node refuses a greeting with an unknown field, because that field might restrict the principal.

const (
	handshakeTimeout = 10 * time.Second
	// userLagMax is how long a node waits for a user or password that the dialing node knows already.
	userLagMax = 2 * time.Second
)

// ErrUnreachable means that a connection to a server could not be opened, or has been lost.
var ErrUnreachable = retry.Mark(errors.New("server unavailable"))

type greeting struct {
	Principal policy.Principal `json:"principal"`
	User      string           `json:"user,omitempty"`
	Stamp     []byte           `json:"stamp"`
	// Query, if not nil, replaces the fields above.
	Query *query `json:"query,omitempty"`
}

type verdict struct {
	Error string `json:"error,omitempty"`
	// Refused means that the principal lacks access, so that a retry would not help.
	Refused bool `json:"refused,omitempty"`
	// Unsupported means that the node does not know the query.
	Unsupported bool `json:"unsupported,omitempty"`
}

// refusal is another node's policy.ErrNoListener.
type refusal string

func (r refusal) Error() string { return string(r) }
func (refusal) Unwrap() error   { return policy.ErrNoListener }

// forward connects to another node's broker as the lease's principal.
func (l *Lease) forward(ctx context.Context, node int32) (net.Conn, error) {
	c, err := Dial(ctx, l.host.deps.Dial, node)
	if errors.Is(err, errors.ErrUnsupported) {
		return nil, fmt.Errorf("%w: node %d runs an older release, so upgrade that node: %w", ErrUnreachable, node, err)
	} else if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	p := l.request.Principal
	var v verdict
	err = errors.Join(c.SetDeadline(time.Now().Add(handshakeTimeout)), writeMessage(c, greeting{Principal: p, User: p.Name(), Stamp: l.stamp[:]}))
	if err == nil {
		err = errors.Join(readMessage(c, &v), c.SetDeadline(time.Time{}))
	}
	switch {
	case err != nil:
		err = fmt.Errorf("%w: connect to node %d: %w", ErrUnreachable, node, err)
	case v.Refused:
		err = refusal(v.Error)
	case v.Error != "":
		err = fmt.Errorf("%w: node %d: %s", ErrUnreachable, node, v.Error)
	default:
		return c, nil
	}
	_ = c.Close() // the error above says more
	return nil, err
}

// Dial calls a function of the link, which takes no context, but returns as soon as ctx ends.
func Dial(ctx context.Context, open func(node uint64) (net.Conn, error), node int32) (net.Conn, error) {
	if open == nil || node <= 0 {
		return nil, fmt.Errorf("there is no node %d", node)
	}
	type result struct {
		conn net.Conn
		err  error
	}
	done := make(chan result)
	go func() {
		c, err := open(uint64(node))
		select {
		case done <- result{c, err}:
		case <-ctx.Done():
			if err == nil {
				_ = c.Close() // nothing has been sent on it
			}
		}
	}()
	select {
	case r := <-done:
		return r.conn, r.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// ServeForwarded serves a connection that the host of another node has opened. The caller must have
// authenticated that node, and closes the connection afterwards.
func (h *Host) ServeForwarded(c net.Conn) {
	open := h.forwarded.Add(1)
	defer h.forwarded.Add(-1)
	_ = c.SetDeadline(time.Now().Add(handshakeTimeout)) // if this fails, so will the read
	var g greeting
	var p *policy.Principal
	err := readMessage(c, &g)
	switch {
	case err != nil:
		err = fmt.Errorf("invalid greeting: %w", err)
	case g.Query != nil && h.serveStream(c, g.Query.Name):
		return
	case g.Query != nil:
		h.serveQuery(c, g.Query)
		return
	case open > limits.ForwardedConnectionsMax:
		err = ErrBusy
	default:
		p, err = h.admitForwarded(c, &g)
	}
	var v verdict
	if err != nil {
		v = verdict{Error: err.Error(), Refused: errors.Is(err, policy.ErrNoListener)}
	}
	if errors.Join(err, writeMessage(c, v), c.SetDeadline(time.Time{})) == nil {
		h.deps.Kafka.ServeAs(c, p)
	}
}

// admitForwarded checks a greeting's principal against this node's users and listeners.
func (h *Host) admitForwarded(c net.Conn, g *greeting) (*policy.Principal, error) {
	if h.deps.Kafka == nil {
		return nil, fmt.Errorf("the broker is %w", ErrDisabled)
	}
	p := &g.Principal
	p.Forwarded = true
	if p.Address.IsLoopback() {
		// The client runs on the other node's machine, so its own connection would come from there.
		from, ok := c.RemoteAddr().(*net.TCPAddr)
		switch {
		case !ok:
			p.Proxied = true
		case p.Proxied:
			p.Relay = from.AddrPort().Addr().Unmap()
		default:
			p.Address = from.AddrPort().Addr().Unmap()
		}
	}
	if g.User != "" {
		if !h.awaitUser(g) {
			return nil, fmt.Errorf("%w: node %d does not know this login of user %q", policy.ErrNoListener, h.cfg.NodeID, g.User)
		}
	}
	return p, h.deps.Kafka.Admits(p)
}

// awaitUser sets the principal's user once this node has the same credentials for that user as the
// dialing node. It returns false if that does not happen soon.
func (h *Host) awaitUser(g *greeting) bool {
	for began := time.Now(); time.Since(began) < userLagMax && h.ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		user := h.deps.Users.Called(g.User)
		if stamp := h.StampOf(g.User, g.Principal.Certified); user.IsUser() && string(stamp[:]) == string(g.Stamp) {
			g.Principal.User = &user
			return true
		}
	}
	return false
}

func writeMessage(w io.Writer, v any) error {
	b, err := json.Marshal(v)
	if len(b) > math.MaxUint16 {
		return fmt.Errorf("a message of %d bytes is too large", len(b))
	}
	if err == nil {
		_, err = w.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(b))), b...))
	}
	return err
}

// readMessage reads one message, and no byte beyond it.
func readMessage(r io.Reader, v any) error {
	var length [2]byte
	if _, err := io.ReadFull(r, length[:]); err != nil {
		return err
	}
	body := io.LimitReader(r, int64(binary.BigEndian.Uint16(length[:])))
	d := json.NewDecoder(body)
	d.DisallowUnknownFields()
	err := d.Decode(v)
	_, drained := io.Copy(io.Discard, body)
	return errors.Join(err, drained)
}
