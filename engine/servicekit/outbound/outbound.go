// Package outbound connects a service to a remote system. It has the settings for TLS, proxies and HTTP
// credentials, and the HTTP client. A connector's listener gets its TLS here too, because it has the
// same settings for key stores. The package starts no goroutine.
package outbound

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"cairn/engine/servicekit/settings"
	"cairn/platform/clock"
)

// DialTimeout limits the TCP handshake, and also the TLS handshake.
const DialTimeout = 30 * time.Second

// Remote describes how to reach a remote system.
type Remote struct {
	// Config must have the settings that the called methods name.
	Config settings.Config
	Clock  clock.Clock
	Log    *slog.Logger
	// Dial is the node's dialer.
	Dial DialFunc
}

// Connect opens a connection within DialTimeout. It ignores the proxy settings.
func (r Remote) Connect(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, DialTimeout)
	defer cancel()
	return r.Dial(ctx, network, address)
}

// ParseURL parses the URL of a server. Its errors do not quote the text, which may contain a password.
func ParseURL(text string, schemes ...string) (*url.URL, error) {
	u, err := url.Parse(strings.TrimSpace(text))
	switch {
	case err != nil || u.Hostname() == "" || !slices.Contains(schemes, u.Scheme):
		return nil, fmt.Errorf("expected a URL that begins with %s:// and a host name", strings.Join(schemes, "://, "))
	case u.User != nil:
		return nil, errors.New("the URL must not contain credentials; use the settings username and password, which are masked")
	}
	if port, err := strconv.ParseUint(u.Port(), 10, 16); u.Port() != "" && (err != nil || port == 0) {
		return nil, errors.New("the port must be between 1 and 65535")
	}
	return u, nil
}

// ParseServer is like ParseURL, for a URL that ends with the host or the port. ports has the
// default port of each scheme, and the result always has a port.
func ParseServer(text string, ports map[string]string) (*url.URL, error) {
	u, err := ParseURL(text, slices.Sorted(maps.Keys(ports))...)
	if err != nil {
		return nil, err
	}
	if strings.Trim(u.Path, "/")+u.RawQuery+u.Fragment != "" {
		return nil, errors.New("the URL must end with the host or the port")
	}
	return &url.URL{Scheme: u.Scheme, Host: net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), ports[u.Scheme]))}, nil
}
