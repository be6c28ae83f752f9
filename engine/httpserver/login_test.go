package httpserver

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"cairn/engine/auth"
	"cairn/engine/auth/policy"
	"cairn/platform/listen"
)

func users(t *testing.T, roles map[string]auth.Role) *auth.Passwords {
	t.Helper()
	u := auth.New(&auth.Memory{})
	for name, role := range roles {
		if err := u.Create(t.Context(), name, "correct horse", role, false); err != nil {
			t.Fatal(err)
		}
	}
	return auth.NewPasswords(u, func() time.Duration { return 0 })
}

func generatedAdmin(t *testing.T) *auth.Passwords {
	t.Helper()
	tree := &auth.Memory{}
	u := auth.New(tree)
	data, err := u.NewGeneratedAdmin(t.Context(), "correct horse")
	if err := errors.Join(err, tree.Put(t.Context(), auth.GeneratedAdmin, data, nil)); err != nil {
		t.Fatal(err)
	}
	return auth.NewPasswords(u, func() time.Duration { return 0 })
}

// Who may have what, with users and without.
func TestWhoMayAsk(t *testing.T) {
	t.Parallel()
	ok := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.Header.Get("Authorization")) })
	sections := map[string]Section{
		"public": {Handler: ok, For: Public}, "mine": {Handler: ok, For: Users}, "read": {Handler: ok, For: Viewers}, "write": {Handler: ok, Upstream: true}, "here": {Handler: ok},
	}
	with := users(t, map[string]auth.Role{"root": auth.Admin, "eve": auth.Viewer, "anna": auth.NoRole})
	const near, guest, far, farTLS = "127.0.0.1:5", "127.0.0.1:6", "10.0.0.2:5", "10.0.0.2:443"
	rule, anonymous, upgraded := policy.Access{}, policy.Access{Anonymous: policy.Protocols}, policy.Access{Inherited: policy.Unmigrated()}
	generated := generatedAdmin(t)
	for _, c := range []struct {
		passwords *auth.Passwords
		from, as  string
		want      string // the status of each section
		access    policy.Access
	}{
		{nil, near, "", "public 200 mine 200 read 200 write 200 here 200", rule},
		{users(t, nil), near, "", "public 200 mine 200 read 200 write 200 here 200", rule},
		{users(t, nil), guest, "", "public 200 mine 200 read 200 write 403 here 403", rule},
		{users(t, nil), guest, "", "public 200 mine 200 read 200 write 200 here 403", upgraded},
		{users(t, nil), far, "", "public 200 mine 200 read 200 write 200 here 403", upgraded},
		{users(t, nil), far, "", "public 200 mine 200 read 200 write 403 here 403", anonymous},
		{users(t, nil), far, "", "public 200 mine 403 read 403 write 403 here 403", rule},
		{users(t, nil), farTLS, "", "public 200 mine 401 read 401 write 401 here 401", rule},
		{generated, near, "", "public 200 mine 200 read 200 write 200 here 200", rule},
		{generated, guest, "", "public 200 mine 200 read 200 write 403 here 403", rule},
		{generated, far, "admin", "public 200 mine 200 read 200 write 403 here 403", anonymous}, // in the clear
		{generated, farTLS, "admin", "public 200 mine 200 read 200 write 200 here 200", anonymous},
		{generated, farTLS, "admin", "public 200 mine 200 read 200 write 200 here 200", rule},
		{with, far, "", "public 200 mine 403 read 403 write 403 here 403", anonymous},
		{with, near, "", "public 200 mine 401 read 401 write 401 here 401", rule},
		{with, near, "nobody", "public 200 mine 401 read 401 write 401 here 401", rule},
		{with, near, "anna", "public 200 mine 200 read 403 write 403 here 403", rule},
		{with, near, "eve", "public 200 mine 200 read 200 write 403 here 403", rule},
		{with, near, "root", "public 200 mine 200 read 200 write 200 here 200", rule},
		{with, "[::1]:5", "root", "public 200 mine 200 read 200 write 200 here 200", rule},
		{with, far, "", "public 200 mine 403 read 403 write 403 here 403", rule},
		{with, far, "root", "public 200 mine 403 read 403 write 403 here 403", rule}, // in the clear
		{with, farTLS, "", "public 200 mine 401 read 401 write 401 here 401", rule},
		{with, farTLS, "root", "public 200 mine 200 read 200 write 200 here 200", rule},
		{with, "@", "root", "public 200 mine 403 read 403 write 403 here 403", rule},
	} {
		refused := 0
		live := &policy.Live{}
		live.Set(c.access)
		isOperator := func(client, _ netip.AddrPort) bool { return client.String() == near }
		g := newGuard(&Config{Passwords: c.passwords, Access: live, Port: policy.Port{Protocol: policy.HTTP}, IsOperator: isOperator, Refused: func() { refused++ }, Listener: listen.Config{Log: slog.New(slog.DiscardHandler)}})
		var got []string
		for _, name := range []string{"public", "mine", "read", "write", "here"} {
			s := sections[name]
			r := httptest.NewRequest(http.MethodGet, "http://localhost/", nil)
			r = r.WithContext(context.WithValue(r.Context(), http.LocalAddrContextKey, &net.TCPAddr{}))
			if r.RemoteAddr = c.from; c.as != "" {
				r.SetBasicAuth(c.as, "correct horse")
			}
			if c.from == farTLS {
				over := &sniffConn{}
				over.secure.Store(&tls.Conn{})
				r = r.WithContext(withConnection(r.Context(), over))
			}
			w := httptest.NewRecorder()
			g.protect(&s, s.Handler).ServeHTTP(w, r)
			got = append(got, fmt.Sprint(name, " ", w.Code))
			if requests := w.Header().Get("WWW-Authenticate") != ""; requests != (w.Code == http.StatusUnauthorized) {
				t.Errorf("%v: %d, asks for a password: %v", c, w.Code, requests)
			}
			if w.Code == http.StatusOK && c.passwords == with && name != "public" && w.Body.String() != "ip" {
				t.Errorf("%v: the handler is given %q", c, w.Body)
			}
		}
		if wrong := c.as == "nobody"; (refused > 0) != wrong {
			t.Errorf("%v: %d logins were refused", c, refused)
		}
		if text := strings.Join(got, " "); text != c.want {
			t.Errorf("from %s as %q:\n%s, want\n%s", c.from, c.as, text, c.want)
		}
	}
}

// A page of another site cannot use the password that a browser remembers.
func TestPagesOfOtherSites(t *testing.T) {
	t.Parallel()
	g := newGuard(&Config{Passwords: users(t, map[string]auth.Role{"root": auth.Admin}), Listener: listen.Config{Log: slog.New(slog.DiscardHandler)}})
	for site, want := range map[string]int{"": 200, "same-origin": 200, "cross-site": 403} {
		r := httptest.NewRequest(http.MethodPost, "http://localhost/", nil)
		r.RemoteAddr = "127.0.0.1:5"
		r.SetBasicAuth("root", "correct horse")
		if site != "" {
			r.Header.Set("Sec-Fetch-Site", site)
		}
		w := httptest.NewRecorder()
		g.protect(&Section{}, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})).ServeHTTP(w, r)
		if w.Code != want {
			t.Errorf("%q: %d, want %d", site, w.Code, want)
		}
	}
}

func certificate(t *testing.T) (tls.Certificate, *x509.CertPool) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	what := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	der, err := x509.CreateCertificate(rand.Reader, what, what, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(leaf)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, roots
}

// One port speaks HTTP and HTTPS. Who says nothing keeps nobody out.
func TestHTTPAndHTTPSOnOnePort(t *testing.T) {
	t.Parallel()
	own, roots := certificate(t)
	var off atomic.Bool
	c, err := Open(Config{
		Listener: listen.Config{Address: "127.0.0.1:0", Listen: net.Listen, Log: slog.New(slog.DiscardHandler)},
		Sections: []Section{{Path: "/", Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = fmt.Fprint(w, secured(r.Context()) != nil)
		})}},
		TLS: func() *tls.Config {
			if off.Load() {
				return nil
			}
			return &tls.Config{Certificates: []tls.Certificate{own}}
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	silent, err := net.Dial("tcp", c.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
	for range 2 {
		for scheme, want := range map[string]string{"http": "false", "https": "true"} {
			r, err := client.Get(scheme + "://" + c.Addr().String() + "/x")
			if err != nil {
				if scheme != "https" || !off.Load() {
					t.Errorf("%s: %v", scheme, err)
				}
				continue
			}
			b, err := io.ReadAll(r.Body)
			_ = r.Body.Close()
			if err != nil || string(b) != want || off.Load() && scheme == "https" {
				t.Errorf("%s: %q %v", scheme, b, err)
			}
		}
		off.Store(true) // between the requests
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
}

// Connections on which nobody says who he is keep nobody out, and end no connection of somebody who
// was let in.
func TestSilentConnectionsKeepNobodyOut(t *testing.T) {
	t.Parallel()
	ok := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok") })
	c := opened(t, []Section{{Path: "/healthz", For: Public, Handler: ok}, {Path: "/metrics", For: Viewers, Handler: ok}})
	dials := 0
	client := &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		dials++
		return new(net.Dialer).DialContext(ctx, network, address)
	}}}
	get := func(path string) {
		t.Helper()
		r, err := client.Get("http://" + c.Addr().String() + path)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Body.Close()
		if b, err := io.ReadAll(r.Body); string(b) != "ok" || err != nil {
			t.Fatalf("%s: %s %q %v", path, r.Status, b, err)
		}
	}
	get("/metrics")
	for range connectionsMax + 2*unauthenticatedMax {
		silent, err := net.Dial("tcp", c.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer silent.Close()
	}
	get("/metrics")
	if dials != 1 {
		t.Errorf("the client had to connect %d times", dials)
	}
	old := client
	client = &http.Client{Transport: &http.Transport{}} // its connection is a new one
	get("/healthz")
	client.CloseIdleConnections()
	old.CloseIdleConnections()
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
}
