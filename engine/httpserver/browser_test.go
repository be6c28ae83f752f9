package httpserver

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"cairn/platform/listen"
)

const chrome = "User-Agent: Mozilla/5.0 (X11; Linux x86_64) Chrome/140.0"

// requestWith returns a request from loopback with the given headers, which are separated by "|".
func requestWith(method, host, headers string) *http.Request {
	r := httptest.NewRequest(method, "/", nil)
	r.Host, r.RemoteAddr = host, "127.0.0.1:5"
	for header := range strings.SplitSeq(headers, "|") {
		if name, value, ok := strings.Cut(header, ":"); ok {
			r.Header.Set(name, strings.TrimSpace(value))
		}
	}
	return r
}

func statusWithoutUsers(s *Section, h http.Handler, r *http.Request) int {
	g := newGuard(&Config{
		HostNames: func() []string { return []string{"Node-1", "proxy.example.com", "*.edge.example.com"} },
		Listener:  listen.Config{Log: slog.New(slog.DiscardHandler)},
	})
	w := httptest.NewRecorder()
	g.protect(s, h).ServeHTTP(w, r)
	return w.Code
}

var succeed = http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})

func TestBrowsersMustUseAKnownHostName(t *testing.T) {
	t.Parallel()
	hosts := map[string]bool{
		"127.0.0.1:9600": true, "[::1]:9600": true, "192.0.2.7": true, "localhost:9600": true, "cairn.localhost": true,
		"node-1:9600": true, "NODE-1.:9600": true, "proxy.example.com": true, "a.b.edge.example.com:443": true,
		"other.example:9600": false, "127.0.0.1.other.example": false, "localhost.other.example": false, "notlocalhost": false,
		"node-1.other.example": false, "edge.example.com": false, "myedge.example.com": false, "": false,
	}
	for headers, browser := range map[string]bool{
		chrome:                        true,
		"Sec-Fetch-Site: same-origin": true,
		"User-Agent: curl/8.5.0|Accept-Language:": true, // a page has replaced what it can
		"":                             false,
		"User-Agent: curl/8.5.0":       false,
		"User-Agent: Prometheus/3.5.0": false,
		"User-Agent: Go-http-client/1.1|X-Forwarded-For: 192.0.2.1":          false,
		"User-Agent: node|Accept-Language: *|Sec-Fetch-Mode: cors":           false,
		"User-Agent: Mozilla/5.0 (Windows NT 10.0) WindowsPowerShell/5.1":    false,
		"User-Agent: Mozilla/5.0+(compatible; UptimeRobot/2.0; http://x.y/)": false,
	} {
		for host, known := range hosts {
			for _, audience := range []Audience{Admins, Public} {
				status := statusWithoutUsers(&Section{For: audience}, succeed, requestWith(http.MethodGet, host, headers))
				if (status == http.StatusOK) != (known || !browser) {
					t.Errorf("host %q with %q: status %d", host, headers, status)
				}
			}
		}
	}
}

func TestCrossSiteRequestsWithoutUsers(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, method, headers      string
		status, admin, sideEffects bool // whether each kind of route serves the request
	}{
		{"curl", "POST", "", true, true, true},
		{"a typed URL", "GET", chrome + "|Sec-Fetch-Site: none", true, true, true},
		{"a typed URL or a hidden page, on plain HTTP", "GET", chrome, true, true, false},
		{"the node's own page", "GET", chrome + "|Referer: http://192.0.2.7:9600/commands", true, true, true},
		{"the node's own form", "POST", chrome + "|Origin: http://192.0.2.7:9600", true, true, true},
		{"a proxy that rewrites Host", "POST", chrome + "|Origin: https://proxy.example.com|Sec-Fetch-Site: same-origin", true, true, true},
		{"a link", "GET", chrome + "|Sec-Fetch-Site: cross-site|Sec-Fetch-Mode: navigate", true, false, false},
		{"a link on plain HTTP", "GET", chrome + "|Referer: http://other.example/", true, false, false},
		{"an image", "GET", chrome + "|Sec-Fetch-Site: cross-site|Sec-Fetch-Mode: no-cors", false, false, false},
		{"another port", "GET", chrome + "|Sec-Fetch-Site: same-site|Sec-Fetch-Mode: no-cors", false, false, false},
		{"a script", "GET", "Origin: http://other.example", false, false, false},
		{"a form", "POST", "Origin: http://other.example", false, false, false},
		{"a form on another port", "POST", "Origin: http://192.0.2.7:8080", false, false, false},
		{"a sandboxed form", "POST", "Origin: null", false, false, false},
		{"a form in an old browser", "POST", chrome, false, false, false},
	} {
		serves := func(audience Audience, h http.Handler) bool {
			return statusWithoutUsers(&Section{For: audience}, h, requestWith(c.method, "192.0.2.7:9600", c.headers)) == http.StatusOK
		}
		got := [...]bool{serves(Viewers, succeed), serves(Admins, succeed), serves(Admins, WithSideEffects(succeed))}
		if want := [...]bool{c.status, c.admin, c.sideEffects}; got != want {
			t.Errorf("%s: served %v, want %v", c.name, got, want)
		}
	}
}

// No Host header makes a browser's request pass unless a name that the node knows is at its end.
func FuzzHostHeader(f *testing.F) {
	for _, host := range []string{"node-1:9600", "[::1]", "node-1@other.example", "node-1:80.other.example", "[node-1]:1"} {
		f.Add(host)
	}
	f.Fuzz(func(t *testing.T, host string) {
		if statusWithoutUsers(&Section{}, succeed, requestWith(http.MethodGet, host+".other.example", chrome)) == http.StatusOK && !strings.Contains(host, "%") {
			t.Errorf("host %q is served", host+".other.example")
		}
	})
}
