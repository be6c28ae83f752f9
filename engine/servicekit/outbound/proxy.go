package outbound

import (
	"bufio"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"golang.org/x/net/proxy"

	"cairn/engine/base/limits"
	"cairn/engine/servicekit/settings"
)

const (
	proxySetting         = "proxy.url"
	proxyUserSetting     = "proxy.username"
	proxyPasswordSetting = "proxy.password"
)

// DialFunc opens a connection, as net.Dialer.DialContext does.
type DialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// ProxySettings returns the settings that ProxyDialer reads.
func ProxySettings() []settings.Setting {
	return []settings.Setting{
		{
			Name: proxySetting, Destination: true,
			Check: func(text string) error { _, err := parseProxy(text); return err },
			Doc: "A proxy for all connections to the remote system: http://HOST[:80] for HTTP CONNECT, " +
				"or socks5://HOST[:1080]. The proxy resolves host names.",
		},
		{Name: proxyUserSetting, Doc: "The user for the proxy."},
		{Name: proxyPasswordSetting, Secret: true, Doc: "The password for the proxy."},
	}
}

func parseProxy(text string) (*url.URL, error) {
	if strings.Contains(text, "@") {
		return nil, fmt.Errorf("the URL must not contain credentials; use the settings %s and %s",
			proxyUserSetting, proxyPasswordSetting)
	}
	return ParseServer(text, map[string]string{"http": "80", "socks5": "1080", "socks5h": "1080"})
}

// ValidateProxy checks that the proxy settings fit together.
func ValidateProxy(c settings.Config) error {
	const socksBytesMax = 255 // RFC 1929
	user, password := c.String(proxyUserSetting), c.String(proxyPasswordSetting)
	switch u := ProxyURL(c); {
	case user == "" && password == "":
	case u == nil:
		return settings.Invalid(proxySetting, "the credentials for a proxy need this setting")
	case user == "":
		return settings.Invalid(proxyUserSetting, "a password needs a user")
	case u.Scheme == "http" && strings.Contains(user, ":"):
		return settings.Invalid(proxyUserSetting, "Basic authentication allows no colon in the user's name")
	case u.Scheme != "http" && max(len(user), len(password)) > socksBytesMax:
		return settings.Invalid(proxyUserSetting, "SOCKS5 limits the user and the password to %d bytes", socksBytesMax)
	}
	return nil
}

// ProxyURL returns the connector's proxy without its credentials, or nil if it has none.
func ProxyURL(c settings.Config) *url.URL {
	u, _ := parseProxy(c.String(proxySetting)) // it is valid or empty
	return u
}

// ProxyDialer returns a function that connects through the connector's proxy, or dial itself if
// there is none. It never falls back to a direct connection. Its connections are those that dial
// has returned, so they keep their type.
func ProxyDialer(c settings.Config, dial DialFunc) DialFunc {
	u := ProxyURL(c)
	if u == nil {
		return dial
	}
	var auth *proxy.Auth
	if c.Has(proxyUserSetting) {
		auth = &proxy.Auth{User: c.String(proxyUserSetting), Password: c.String(proxyPasswordSetting)}
	}
	handshake := socksConnect
	if u.Scheme == "http" {
		handshake = httpConnect
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, DialTimeout)
		defer cancel()
		conn, err := dial(ctx, network, u.Host)
		if err != nil {
			return nil, fmt.Errorf("connect to proxy %s: %w", u, err)
		}
		stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
		if err = handshake(conn, address, auth); !stop() {
			err = context.Cause(ctx)
		}
		if err != nil {
			_ = conn.Close()
			return nil, fmt.Errorf("connect to %s through proxy %s: %w", address, u, err)
		}
		return conn, nil
	}
}

// httpConnect opens a tunnel (RFC 9110, section 9.3.6).
func httpConnect(conn net.Conn, address string, auth *proxy.Auth) error {
	// A remote cluster chooses the addresses of its brokers.
	if strings.ContainsFunc(address, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return errors.New("the address contains a space, or a character that is not printable ASCII")
	}
	request := &http.Request{
		Method: http.MethodConnect, URL: &url.URL{Opaque: address}, Host: address,
		Header: http.Header{"User-Agent": {"cairn"}},
	}
	if auth != nil {
		credentials := base64.StdEncoding.EncodeToString([]byte(auth.User + ":" + auth.Password))
		request.Header.Set("Proxy-Authorization", "Basic "+credentials)
	}
	if err := request.Write(conn); err != nil {
		return err
	}
	header := bufio.NewReader(singleBytes{io.LimitReader(conn, limits.ProxyResponseBytesMax)})
	response, err := http.ReadResponse(header, request) //nolint:bodyclose // its body is the tunnel, and stays open
	if _, broken := errors.AsType[net.Error](err); broken {
		return err
	}
	switch {
	case err != nil: // it quotes the response, which may quote the credentials
		return errors.New("the proxy sent no valid HTTP response")
	case response.StatusCode/100 == 2:
		return nil
	case response.StatusCode == http.StatusProxyAuthRequired:
		return fmt.Errorf("status 407; check %s and %s", proxyUserSetting, proxyPasswordSetting)
	}
	return fmt.Errorf("status %d (%s); check that the proxy allows CONNECT to this host and port",
		response.StatusCode, http.StatusText(response.StatusCode))
}

// singleBytes keeps a bufio.Reader from reading ahead into the tunnel.
type singleBytes struct{ io.Reader }

// Read implements io.Reader.
func (r singleBytes) Read(b []byte) (int, error) { return r.Reader.Read(b[:min(len(b), 1)]) }

// socksConnect opens a tunnel (RFC 1928).
func socksConnect(conn net.Conn, address string, auth *proxy.Auth) error {
	dialer, err := proxy.SOCKS5("tcp", conn.RemoteAddr().String(), auth, dialed{conn})
	if err == nil {
		_, err = dialer.Dial("tcp", address)
	}
	if e, ok := errors.AsType[*net.OpError](err); ok {
		return e.Err // the caller adds the addresses
	}
	return err
}

// dialed is a connection that is already open.
type dialed struct{ conn net.Conn }

// Dial implements proxy.Dialer.
func (d dialed) Dial(_, _ string) (net.Conn, error) { return d.conn, nil }
