package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"cairn/cmd/cairn/cli"
)

// doctor shows what the node says, the worst first, and fails when something is bad. It knows older
// nodes too.
func TestDoctor(t *testing.T) {
	const cluster = `{"server":1,"leader":1,"members":[{"server":1,"state":"leader","alive":true},{"server":2,"state":"follower","alive":true},` +
		`{"server":3,"state":"follower","peer":"n3:9601"}]}`
	for name, c := range map[string]struct {
		paths map[string]string
		code  int
		out   string
	}{
		"worst first": {map[string]string{"/doctor": `{"findings":[{"grade":"ok","text":"a"},{"grade":"note","text":"b"},{"grade":"bad","text":"c"}]}`},
			cli.ExitFailed, "bad   c\nnote  b\nok    a\n"},
		"well":             {map[string]string{"/doctor": `{"findings":[{"grade":"ok","text":"a"}]}`}, cli.ExitOK, "ok    a\n"},
		"older":            {map[string]string{"/readyz": `{"ok":true}`, "/cluster": cluster}, cli.ExitFailed, "bad   node 3 at n3:9601 is unreachable"},
		"older, alone":     {map[string]string{"/readyz": `{"ok":true}`, "/cluster": "{}"}, cli.ExitOK, "runs an older version of cairn"},
		"older, not ready": {map[string]string{"/readyz": `{"ok":false,"error":"the node is starting"}`}, cli.ExitFailed, "cannot accept writes: the node is starting"},
		"something else":   {nil, cli.ExitFailed, "is not a cairn node"},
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
