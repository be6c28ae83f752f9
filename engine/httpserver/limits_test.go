package httpserver

import (
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"

	"cairn/platform/listen"
)

// The response has no length, so the client must see the end of the stream rather than a reset.
func TestLongURLGetsACompleteResponse(t *testing.T) {
	t.Parallel()
	own, roots := certificate(t)
	c, err := Open(Config{
		Listener: listen.Config{Address: "127.0.0.1:0", Listen: net.Listen, Log: slog.New(slog.DiscardHandler)},
		TLS:      func() *tls.Config { return &tls.Config{Certificates: []tls.Certificate{own}} },
	})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
	for _, scheme := range []string{"http://", "https://"} {
		r, err := client.Get(scheme + c.Addr().String() + "/?q=" + strings.Repeat("x", 2*headerBytesMax))
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(r.Body)
		if _ = r.Body.Close(); err != nil || r.StatusCode != http.StatusRequestHeaderFieldsTooLarge {
			t.Errorf("%s: %s, %q, %v", scheme, r.Status, body, err)
		}
	}
}
