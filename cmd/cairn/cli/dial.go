package cli

import (
	"context"
	"net"
)

type dialerKey struct{}

// WithDialer returns a context whose commands connect with dial instead of Site.
func WithDialer(ctx context.Context, dial dialFunc) context.Context {
	return context.WithValue(ctx, dialerKey{}, dial)
}

// networkOf returns the dialer of a command's context.
func networkOf(ctx context.Context) dialFunc {
	if dial, ok := ctx.Value(dialerKey{}).(dialFunc); ok {
		return dial
	}
	return Site.DialContext
}

// plainDialer returns a function that connects without TLS, and with a timeout of DialTime. Clients
// may call it with contexts that do not derive from the command's.
func plainDialer(command context.Context) dialFunc {
	dial := networkOf(command)
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, DialTime)
		defer cancel()
		return dial(ctx, network, address)
	}
}
