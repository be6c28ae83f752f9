package client

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"cairn/engine/api"
)

func serve(t *testing.T, handler http.HandlerFunc) *Client {
	server := httptest.NewServer(http.StripPrefix("/proxy/api/v1", handler))
	t.Cleanup(server.Close)
	c, err := New(Config{URL: server.URL + "/proxy/", User: "anna", Password: "secret", ResponseBytesMax: 100})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestInvalidConfigs(t *testing.T) {
	for _, cfg := range []Config{
		{}, {URL: "localhost:9600"}, {URL: "http://node.invalid", User: "anna"}, {URL: "http://anna:secret@node.invalid"}, {URL: "http://localhost", Socket: "s"},
	} {
		if _, err := New(cfg); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%+v: %v", cfg, err)
		}
	}
}

func TestBodiesAndTheLoginArrive(t *testing.T) {
	c := serve(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, password, _ := r.BasicAuth()
		_, _ = fmt.Fprintf(w, "%s %s %s", password, r.Header.Get("Content-Type"), body)
	})
	long := strings.Repeat("x", 200) // the limit does not apply to a download
	for want, body := range map[string]any{"json ": nil, "json \"7\"\n": api.Int64(7), "octet-stream a": []byte("a"), "octet-stream " + long: strings.NewReader(long)} {
		var got strings.Builder
		if err := c.Do(t.Context(), http.MethodPost, "/echo", body, &got); err != nil || got.String() != "secret application/"+want {
			t.Errorf("got %q (%v), want %q", got.String(), err, want)
		}
	}
}

func TestFailures(t *testing.T) {
	c := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/problem":
			http.Error(w, `{"code":"busy","message":"wait"}`, http.StatusServiceUnavailable)
		case "/large":
			_, _ = fmt.Fprintf(w, `"%200s"`, "")
		default:
			http.Error(w, "no upstream", http.StatusBadGateway)
		}
	})
	for path, want := range map[string]string{
		"/problem": "503 busy: wait", "/other": "502 : status 502: no upstream", "/large": "limit of 100 bytes", "/topics/../users": "not a valid name", "/topics/": "not a valid name",
	} {
		err := c.Do(t.Context(), http.MethodGet, path, nil, new(any))
		got := fmt.Sprint(err)
		if p, ok := errors.AsType[*api.Problem](err); ok {
			got = fmt.Sprintf("%d %s: %s", p.Status, p.Code, p.Message)
		}
		if !strings.HasSuffix(got, want) {
			t.Errorf("%s: got %s, want %s", path, got, want)
		}
	}
}

func TestListFollowsEmptyPagesAndKeepsTheQuery(t *testing.T) {
	pages := map[string]string{"q=1": `{"items":[1,2],"next":"a+"}`, "after=a%2B&q=1": `{"items":[],"next":"b"}`, "after=b&q=1": `{"items":[3]}`}
	c := serve(t, func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, pages[r.URL.RawQuery]) })
	var got []int
	if err := List(t.Context(), c, "/numbers?q=1", func(n *int) error { got = append(got, *n); return nil }); err != nil || !slices.Equal(got, []int{1, 2, 3}) {
		t.Fatal(got, err)
	}
}

func TestAStreamReportsHowItEnds(t *testing.T) {
	for end, want := range map[string]string{"": "<nil>", `{"error":{"message":"revoked"}}`: "revoked", `{"cut`: "unexpected EOF", strings.Repeat("1", 200): "too long"} {
		c := serve(t, func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, strings.Repeat("{}\n\n", 99)+end)
		})
		values := 0
		if err := Stream(t.Context(), c, "/tail", func(*struct{}) error { values++; return nil }); values != 99 || !strings.HasSuffix(fmt.Sprint(err), want) {
			t.Errorf("%d values and %v, want %s", values, err, want)
		}
	}
}

func TestInvalidURLIsExplainedWithoutItsPassword(t *testing.T) {
	for _, address := range []string{"127.0.0.1:9600", "http://anna:hidden@localhost:port"} {
		_, err := New(Config{URL: address})
		if err == nil || !strings.Contains(err.Error(), "http://HOST:PORT") || strings.Contains(err.Error(), "hidden") {
			t.Errorf("%s: %v", address, err)
		}
	}
}
