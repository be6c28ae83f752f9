package outbound

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"cairn/engine/servicekit/outbound/peertest"
	"cairn/engine/servicekit/settings"
)

func proxyConfig(url, user, password string) (settings.Config, error) {
	typ := settings.Schema{Settings: ProxySettings(), Validate: ValidateProxy}
	return typ.Parse(map[string]string{proxySetting: url, proxyUserSetting: user, proxyPasswordSetting: password}, true)
}

func TestProxyNeedsTheRightPassword(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	for _, scheme := range []string{"http", "socks5"} {
		for password, tunnels := range map[string]int64{"s3cret": 1, "s3cret-wrong": 0} {
			p := peertest.Proxy(t, scheme, "user", "s3cret")
			c, _ := proxyConfig(p.URL, "user", password)
			client := http.Client{Transport: &http.Transport{DialContext: ProxyDialer(c, new(net.Dialer).DialContext)}}
			response, err := client.Get(server.URL)
			if err == nil {
				_ = response.Body.Close()
			}
			if p.Tunnels.Load() != tunnels || (err == nil) != (tunnels == 1) || err != nil && strings.Contains(err.Error(), "s3cret") {
				t.Errorf("%s with %s: %d tunnels, %v", scheme, password, p.Tunnels.Load(), err)
			}
		}
	}
}

func TestProxyResponses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := proxyConfig("http://proxy", "", "")
		dial := func(address, response string) (net.Conn, error) {
			return ProxyDialer(c, func(context.Context, string, string) (net.Conn, error) {
				near, far := net.Pipe()
				go func() { _, _ = io.Copy(io.Discard, far) }()
				go func() { _, _ = io.WriteString(far, response) }()
				return near, nil
			})(t.Context(), "tcp", address)
		}
		const ok = "HTTP/1.0 200 OK\r\nVia: x\r\n\r\n"
		conn, err := dial("host:1", ok+"hello")
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if got, _ := io.ReadAll(io.LimitReader(conn, 5)); string(got) != "hello" {
			t.Errorf("the tunnel begins with %q", got)
		}
		if _, err := dial("host:1", ""); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a silent proxy gives %v", err)
		}
		for address, response := range map[string]string{"a\r\nb:1": ok, "host:1": strings.Replace(ok, "x", strings.Repeat("x", 20_000), 1)} {
			if _, err := dial(address, response); err == nil {
				t.Errorf("%q with %.40q is accepted", address, response)
			}
		}
	})
}

func TestInvalidProxySettings(t *testing.T) {
	for _, s := range [][3]string{{"proxy:3128"}, {"http://u:s3cret@p"}, {"http://p/path"}, {"", "u"}, {"http://p", "", "s3cret"}, {"http://p", "a:b"}} {
		if _, err := proxyConfig(s[0], s[1], s[2]); err == nil || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%q gives %v", s, err)
		}
	}
}
