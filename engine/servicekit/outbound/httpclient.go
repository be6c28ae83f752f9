package outbound

import (
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"cairn/engine/base/limits"
)

const idleTimeout = 90 * time.Second

// retryAfterMax limits the delay that a server can ask for.
const retryAfterMax = time.Hour

// HTTPClient returns a client for the server at u. It reads ClientTLSSettings and ProxySettings, and
// uses the proxy of the node's environment if those name none. If dial is not nil, it must connect
// through the proxy of the settings.
func (r Remote) HTTPClient(u *url.URL, dial DialFunc) (_ *http.Client, err error) {
	if dial == nil {
		dial = ProxyDialer(r.Config, r.Connect)
	}
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: dial, TLSHandshakeTimeout: DialTimeout, IdleConnTimeout: idleTimeout,
		DisableCompression: true, MaxResponseHeaderBytes: limits.HTTPSinkResponseBytesMax,
	}
	if ProxyURL(r.Config) != nil {
		transport.Proxy = nil // the dialer opens the tunnel
	}
	if u.Scheme == "https" {
		if transport.TLSClientConfig, err = r.ClientTLS(); err != nil {
			return nil, err
		}
	}
	// A redirect could take the body and the credentials to a server that no admin has chosen.
	return &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}, nil
}

// RetryAfter reads the Retry-After header (RFC 9110, section 10.2.3). It compares a date with the
// response's own Date if there is one, because this machine's clock may be wrong.
func RetryAfter(h http.Header, now time.Time) time.Duration {
	text := strings.TrimSpace(h.Get("Retry-After"))
	if text != "" && strings.Trim(text, "0123456789") == "" {
		seconds, _ := strconv.ParseInt(text, 10, 32) // it saturates
		return min(time.Duration(seconds)*time.Second, retryAfterMax)
	}
	at, err := http.ParseTime(text)
	if err != nil {
		return 0
	}
	if date, err := http.ParseTime(h.Get("Date")); err == nil {
		now = date
	}
	return min(max(at.Sub(now), 0), retryAfterMax)
}
