package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"cairn/cmd/cairn/cli"
)

// doctor shows what the node says, the worst first, and fails when something is bad.
func TestDoctor(t *testing.T) {
	for name, c := range map[string]struct {
		paths map[string]string
		code  int
		out   string
	}{
		"worst first": {map[string]string{"/doctor": `{"findings":[{"grade":"ok","text":"a"},{"grade":"note","text":"b"},{"grade":"bad","text":"c"}]}`},
			cli.ExitFailed, "bad   c\nnote  b\nok    a\n"},
		"well":           {map[string]string{"/doctor": `{"findings":[{"grade":"ok","text":"a"}]}`}, cli.ExitOK, "ok    a\n"},
		"something else": {nil, cli.ExitFailed, "is not a cairn node"},
	} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if text, ok := c.paths[r.URL.Path]; ok {
				_, _ = io.WriteString(w, text)
				return
			}
			http.NotFound(w, r)
		}))
		got := cairn("", "doctor", "--http", strings.TrimPrefix(node.URL, "http://"))
		if node.Close(); got.code != c.code || !strings.Contains(got.out, c.out) {
			t.Errorf("%s: exit %d, %q, %q", name, got.code, got.out, got.errs)
		}
	}
}
