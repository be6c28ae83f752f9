package reach

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"cairn/engine/api"
	"cairn/platform/clock"
)

// faulty is loopback, on which 127.0.0.2 has no route and 127.0.0.3 drops packets.
type faulty struct{}

func (faulty) Lookup(_ context.Context, host string) (all []netip.Addr, _ error) {
	if host != "example.com" {
		return nil, errors.New("no such host")
	}
	for _, last := range []byte{2, 3, 1} {
		all = append(all, netip.AddrFrom4([4]byte{127, 0, 0, last}))
	}
	return all, nil
}

func (faulty) DialContext(_ context.Context, network, address string) (net.Conn, error) {
	switch {
	case strings.HasPrefix(address, "127.0.0.2:"):
		return nil, syscall.ENETUNREACH
	case strings.HasPrefix(address, "127.0.0.3:") && network == "tcp":
		return nil, os.ErrDeadlineExceeded
	}
	return net.Dial(network, address)
}

func TestTheFailingStepIsNamed(t *testing.T) {
	secure, plain := httptest.NewTLSServer(http.NotFoundHandler()), httptest.NewServer(http.NotFoundHandler())
	defer secure.Close()
	defer plain.Close()
	_, port, _ := net.SplitHostPort(secure.Listener.Addr().String())
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw})
	with := func(key, value string) api.ReachRequest {
		return api.ReachRequest{Address: "example.com:" + port, Settings: map[string]string{key: value}}
	}
	for want, q := range map[string]api.ReachRequest{
		"^{dns false no such host":      {Address: "wrong:1"},
		"^{route false no route":        {Address: "127.0.0.2:1"},
		"^{tcp false .*did not respond": {Address: "127.0.0.3:1"},
		"^{tcp false .*refused":         {Address: "127.0.0.4:" + port},
		"^{tcp true":                    {Address: "example.com:" + port},
		"^{tls false .*not use TLS":     {Address: plain.Listener.Addr().String(), TLS: true},
		"^{tls false .*CA certificate":  {Address: "example.com:" + port, TLS: true},
		"^{tls true TLS 1.3":            with("ssl.truststore.certificates", string(ca)),
		"^{proxy false .*status 404":    with("proxy.url", plain.URL),
		"^[^{].*location":               with("ssl.truststore.location", "ca.pem"),
		"want host:port":                {Address: "https://example.com"},
	} {
		report, err := Try(t.Context(), faulty{}, clock.System(), q)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(report.Steps[len(report.Steps)-1])
		}
		if !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
