package cli

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestOnlyARefusalOfPlaintextEndsTheRetries(t *testing.T) {
	secure := httptest.NewTLSServer(http.NotFoundHandler())
	defer secure.Close()
	// Each letter is the node's reaction to one connection: it closes it, accepts TLS, or responds.
	for reactions, want := range map[string]bool{"ctc": true, "cc": false, "ctr": false, "r": false} {
		left := reactions
		dial := explainRefusals(func(ctx context.Context, network, _ string) (net.Conn, error) {
			reaction := left[0]
			left = left[1:]
			if reaction == 't' {
				return new(net.Dialer).DialContext(ctx, network, secure.Listener.Addr().String())
			}
			client, node := net.Pipe()
			go func() {
				_, _ = node.Read(make([]byte, 1<<16))
				if reaction == 'r' {
					_, _ = node.Write([]byte{0})
				}
				_ = node.Close()
			}()
			return client, nil
		})
		conn, err := dial(t.Context(), "tcp", "node-2.invalid:9092")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Write([]byte{0}); err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Read(make([]byte, 1)); errors.Is(err, ErrRefusedElsewhere) != want {
			t.Errorf("%s: got %v, want a refusal: %t", reactions, err, want)
		}
	}
}
