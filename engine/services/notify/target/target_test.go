package target

import (
	"encoding/pem"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/engine/api"
	"cairn/engine/servicekit/outbound"
	"cairn/engine/servicekit/settings"
	"cairn/platform/clock"
)

// unused is only parsed.
const unused = "http://hooks.invalid/s3cret"

type keyValues = map[string]string

func mustParse(t testing.TB, values keyValues) *Target {
	t.Helper()
	parsed, err := Parse("chat", values)
	if err != nil {
		t.Fatal(err)
	}
	return parsed
}

func TestWrongSettingsAreNamed(t *testing.T) {
	for _, c := range [][2]string{
		{"url", ""}, {"url", "hooks.invalid/s3cret"}, {"url", "http://u:s3cret@hooks.invalid"}, {"url", unused + "\nmore"},
		{"url", unused + strings.Repeat("x", configBytesMax)}, {"token", settings.Mask}, {"token", "s3cret\n"}, {"format", "xml"},
		{"delay", "0s"}, {"ping.interval", "1m"}, {"ignore", "disk slow"}, {"tasks.max", "1"}, {"ssl.keystore.location", "k"},
		{"header.Host", "h"}, {"colour", "red"},
	} {
		values := keyValues{"url": unused}
		values[c[0]] = c[1]
		_, err := Parse("chat", values)
		if wrong := settings.SettingErrors(err); len(wrong) != 1 || wrong[0].Setting != c[0] || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s=%.50q: %v", c[0], c[1], err)
		}
	}
}

func TestDifferencesCompareParsedValues(t *testing.T) {
	base := mustParse(t, keyValues{"url": unused, "ignore": "a,b"})
	if got := base.Differences(mustParse(t, keyValues{"url": unused + "\r\n", "ignore": "b, a", "delay": "60s", "format": "JSON"})); len(got) > 0 {
		t.Errorf("equal targets differ in %v", got)
	}
	if got := base.Differences(mustParse(t, keyValues{"url": unused + "2", "header.X": "y"})); !slices.Equal(got, []string{"header.X", "ignore", "url"}) {
		t.Errorf("the differences are %v", got)
	}
}

func TestRequests(t *testing.T) {
	requests := make(chan string, 10)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		requests <- strings.Join([]string{r.Method, r.URL.Path, r.Header.Get("Authorization"), string(body)}, "|")
		if r.URL.Path == "/moved" {
			w.Header().Set("Retry-After", "7")
			http.Redirect(w, r, "/elsewhere", http.StatusTemporaryRedirect)
		}
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	c, values := Client{Clock: clock.System(), Dial: new(net.Dialer).DialContext}, keyValues{"url": server.URL + "/s3cret", "ping.url": server.URL + "/moved", "format": "text", "token": "tk"}
	message := api.Notification{Site: "Süd", Events: []api.NotificationEvent{{State: "opened", Code: "c", Subject: "node/1", Text: "a < b"}}}
	err := c.Send(t.Context(), mustParse(t, values), message)
	if err == nil || !strings.Contains(err.Error(), "ssl.truststore.certificates") || strings.Contains(err.Error(), "s3cret") {
		t.Fatalf("with an unknown CA: %v", err)
	}
	values["ssl.truststore.certificates"] = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	if err := c.Send(t.Context(), mustParse(t, values), message); err != nil {
		t.Fatal(err)
	}
	if e, ok := errors.AsType[*outbound.StatusError](c.Ping(t.Context(), mustParse(t, values))); !ok || *e != (outbound.StatusError{Status: 307, RetryAfter: 7 * time.Second}) {
		t.Fatalf("the redirect gives %v", e)
	}
	for _, want := range []string{"POST|/s3cret|Bearer tk|Süd: PROBLEM c (node/1): a < b", "GET|/moved||"} {
		if got := <-requests; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
