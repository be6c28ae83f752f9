package link

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"cairn/platform/identity"
)

// Joining handles requests from machines that are not in the cluster yet. Such a machine is
// authenticated only by the join secret.
type Joining interface {
	// Secret returns the cluster's join secret, or false if no machine may join at present.
	Secret() (identity.Secret, bool)
	// Join handles a request from the machine at an address. It may block for seconds. A nil result
	// means that there is no response.
	Join(from net.Addr, request []byte) []byte
}

// HandleJoining registers the handler for join requests. Call it before Start.
func (l *Link) HandleJoining(j Joining) { l.joining = j }

func (l *Link) secret() (s identity.Secret, ok bool) {
	if l.joining == nil {
		return s, false
	}
	return l.joining.Secret()
}

// serveJoining handles one join request.
func (l *Link) serveJoining(in *incoming) {
	_ = in.talk.SetDeadline(time.Now().Add(joinTimeout))
	request, err := readMessage(in.talk, RequestBytesMax)
	if err != nil || request == nil {
		return
	}
	if current, ok := l.secret(); !ok || current != in.secret {
		return // the join secret was replaced after the handshake
	}
	response := l.joining.Join(in.conn.RemoteAddr(), request)
	_ = writeMessage(in.talk, response) // an error means that the requester has disconnected
}

// joinTimeout limits one join request and its response. It allows time for the cluster to commit
// the new member.
const joinTimeout = 15 * time.Second

// Join sends a request to a node of a cluster that this machine is not in yet. Both ends prove that
// they know the join secret, the remote node first.
func Join(ctx context.Context, dial func(ctx context.Context, network, address string) (net.Conn, error), address string, s identity.Secret, request []byte) ([]byte, error) {
	cfg, err := identity.Join(s)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	c, err := dial(ctx, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("join via %s: %w; run `cairn cluster invite` on a node of the cluster to see the address to use", address, err)
	}
	defer c.Close()
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	defer stop()
	t := tls.Client(c, cfg)
	if err := t.HandshakeContext(ctx); err != nil {
		if cause := remoteAlert(err); cause != nil {
			err = fmt.Errorf("the node is not accepting new machines: run `cairn cluster invite` on it, or try again later: %w", cause)
		}
		return nil, fmt.Errorf("join via %s: %w", address, err)
	}
	response, err := exchange(t, request)
	if err != nil {
		return nil, fmt.Errorf("join via %s: %w", address, err)
	}
	return response, nil
}
