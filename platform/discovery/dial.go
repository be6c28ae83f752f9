package discovery

import (
	"context"
	"net"
	"net/netip"
	"time"
)

// nextAddress is how long dialAny waits for a connection attempt before it starts dialling the next
// address in parallel.
const nextAddress = 50 * time.Millisecond

// DialContext is like net.Dialer.DialContext, but also resolves .local names.
func (n *Network) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil || !isLocal(host) {
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	addresses, err := n.Lookup(ctx, host)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	c, err := dialAny(ctx, network, addresses, port)
	if err != nil {
		n.invalidate(host)
	}
	return c, err
}

// dialAny returns the first connection that succeeds. It dials the next address when an attempt
// fails or takes longer than nextAddress. If all attempts fail, it returns the first address's
// error.
func dialAny(ctx context.Context, network string, addresses []netip.Addr, port string) (net.Conn, error) {
	type dialled struct {
		at   int
		conn net.Conn
		err  error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan dialled)
	begin := func(at int) {
		c, err := new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(addresses[at].String(), port))
		select {
		case results <- dialled{at, c, err}:
		case <-ctx.Done():
			if c != nil {
				_ = c.Close() // another attempt succeeded first
			}
		}
	}
	var first error
	begun, failed := 0, 0
	next := time.NewTimer(0)
	defer next.Stop()
	for {
		select {
		case <-next.C:
			if begun < len(addresses) {
				go begin(begun)
				begun++
				next.Reset(nextAddress)
			}
		case r := <-results:
			if r.err == nil {
				return r.conn, nil
			}
			if r.at == 0 {
				first = r.err
			}
			if failed++; failed == len(addresses) {
				return nil, first
			}
			next.Reset(0)
		case <-ctx.Done():
			return nil, &net.OpError{Op: "dial", Net: network, Err: ctx.Err()}
		}
	}
}
