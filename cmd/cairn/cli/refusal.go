package cli

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync/atomic"
)

// ErrRefusedElsewhere means that a Kafka client which has bootstrapped on loopback without TLS is
// refused by another node. Retries cannot succeed.
var ErrRefusedElsewhere = errors.New("the cluster's nodes on other machines require TLS and a login: " +
	"pass --data with the data directory of this machine's node, or --user and --ca")

// explainRefusals wraps the dial function of a Kafka client that has bootstrapped on loopback
// without TLS, so that a refusal by another node is ErrRefusedElsewhere instead of a retriable EOF.
func explainRefusals(dial dialFunc) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil || !isRemote(address) {
			return conn, err
		}
		return &refusableConn{Conn: conn, address: address, dial: dial}, nil
	}
}

// refusableConn is a plaintext connection to a node that may require TLS.
type refusableConn struct {
	net.Conn
	address string
	dial    dialFunc
	read    atomic.Bool // Read has been called
}

// Read implements net.Conn.
func (c *refusableConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if first := !c.read.Swap(true); first && isClosedByPeer(err) && c.requiresTLS() {
		// After this type of error, the client tries another broker if any broker can serve the request.
		return n, &net.OpError{Op: "connect to", Net: c.address, Err: ErrRefusedElsewhere}
	}
	return n, err
}

// requiresTLS tells a refusal from a node that starts or stops, and closes every connection: the node
// must accept TLS, and then close a plaintext connection again.
func (c *refusableConn) requiresTLS() bool {
	handshake := func(conn net.Conn) error {
		return tls.Client(conn, &tls.Config{InsecureSkipVerify: true}).Handshake() //nolint:gosec,noctx // nothing is sent, and try sets a timeout
	}
	apiVersions := func(conn net.Conn) error {
		if _, err := conn.Write([]byte{0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 0, 0xff, 0xff}); err != nil { // version 0, without a client ID
			return err
		}
		_, err := conn.Read(make([]byte, 1))
		return err
	}
	return c.try(handshake) == nil && isClosedByPeer(c.try(apiVersions))
}

// try runs an exchange on a new connection.
func (c *refusableConn) try(exchange func(net.Conn) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), DialTime)
	defer cancel()
	conn, err := c.dial(ctx, "tcp", c.address)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() }) // the exchange has ended, or timed out
	return exchange(conn)
}

func isClosedByPeer(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, errConnectionReset)
}
