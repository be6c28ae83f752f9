package httpserver

import (
	"cairn/platform/listen"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"
)

// A profile may take longer than other answers.
func TestProfilesForThisMachine(t *testing.T) {
	c := opened(t, []Section{Profiles()})
	for path, want := range map[string]string{"": "goroutine", "goroutine?debug=1": "TestProfilesForThisMachine", "heap": "\x1f\x8b", "profile?seconds=1": "\x1f\x8b"} {
		r, err := http.Get("http://" + c.Addr().String() + profilesPath + path)
		if err != nil {
			t.Fatal(err)
		}
		b, err := io.ReadAll(r.Body)
		_ = r.Body.Close()
		if err != nil || r.StatusCode != 200 || !strings.Contains(string(b), want) {
			t.Errorf("%q: %d %v, lacks %q", path, r.StatusCode, err, want)
		}
	}
	for path, want := range map[string]int{"profile?seconds=soon": 400, "profile?seconds=0": 400, "trace?seconds=100000": 400, "nothing": 404} {
		r, err := http.Get("http://" + c.Addr().String() + profilesPath + path)
		if err != nil {
			t.Fatal(err)
		}
		_ = r.Body.Close()
		if r.StatusCode != want {
			t.Errorf("%q: %d, want %d", path, r.StatusCode, want)
		}
	}
	// One that takes longer than requestTime begins, and is given up with its client.
	client := http.Client{Timeout: 100 * time.Millisecond}
	if r, err := client.Get("http://" + c.Addr().String() + profilesPath + "profile?seconds=60"); err == nil {
		_ = r.Body.Close()
		t.Errorf("a profile of a minute was answered at once: %s", r.Status)
	}
	http.DefaultClient.CloseIdleConnections()
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestNoProfilesForOthers(t *testing.T) {
	for from, want := range map[string]int{"127.0.0.1:5": 200, "[::1]:5": 200, "[::ffff:127.0.0.1]:5": 200, "10.0.0.2:5": 403, "[fe80::1%eth0]:5": 403, "": 403} {
		s := Profiles()
		h := newGuard(&Config{
			Passwords: users(t, nil), IsOperator: func(_, _ netip.AddrPort) bool { return true }, Listener: listen.Config{Log: slog.New(slog.DiscardHandler)},
		}).protect(&s, s.Handler)
		r := httptest.NewRequest(http.MethodGet, "http://localhost"+profilesPath, nil)
		r = r.WithContext(context.WithValue(r.Context(), http.LocalAddrContextKey, &net.TCPAddr{}))
		r.RemoteAddr = from
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		if w.Code != want {
			t.Errorf("from %q: %d, want %d", from, w.Code, want)
		}
	}
}
