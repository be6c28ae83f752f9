package listener

import (
	"crypto/tls"
	"slices"
)

// forBrowsers returns a configuration that asks Chromium for no client certificate, because that
// request cancels its WebSocket. Chromium offers HTTP and the reserved cipher suites of RFC 8701, which
// the usual MQTT libraries do not. The choice affects no security, because certificates are optional.
func forBrowsers(usual *tls.Config) *tls.Config {
	c, silent := usual.Clone(), usual.Clone()
	silent.ClientAuth = tls.NoClientCert
	c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		reserved := slices.ContainsFunc(hello.CipherSuites, func(suite uint16) bool { return suite&0x0f0f == 0x0a0a })
		switch {
		case reserved && slices.Contains(hello.SupportedProtos, "http/1.1"):
			return silent, nil
		case usual.GetConfigForClient != nil:
			return usual.GetConfigForClient(hello)
		}
		return nil, nil
	}
	return c
}
