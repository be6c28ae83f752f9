package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"cairn/cmd/cairn/cli"
)

// During a rolling upgrade, a command may meet a node whose /api/v1 lacks a route.
func TestCommandsFallBackToTheRoutesOfThePreviousRelease(t *testing.T) {
	responses := map[string]string{
		`POST /cluster/reconfig {"joining":"server.4=a:1:2","leaving":""}`: `{"ok":true}`,
		`POST /cluster/reconfig {"joining":"","leaving":"2","version":7}`:  `{"ok":true}`,
		"GET /cluster ":                         `{"version":7,"members":[{"server":1,"line":"server.1=a:1:2"},{"server":2,"line":"server.2=b:1:2"}]}`,
		"POST /cluster/secret {}":               `{"secret":"old","unstarted":[4]}`,
		"POST /api/v1/cluster/secret/rotation ": `{"secret":"new"}`,
		"GET /machine/licences ":                "GPL",
	}
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		response, known := responses[r.Method+" "+r.URL.Path+" "+string(body)]
		if !known {
			w.WriteHeader(http.StatusNotFound)
			response = `{"status":404,"code":"unknown_route","message":"no such route"}`
		}
		_, _ = io.WriteString(w, response)
	}))
	defer node.Close()
	for command, want := range map[string]string{
		"cluster add server.4=a:1:2 --json": `"joining":"server.4=a:1:2"`,
		"cluster remove 2 --json":           `"leaving":"2"`,
		"cluster secret":                    "old",
		"cluster secret rotate --json":      `{"secret":"new","unstarted":[4]}`,
		"machine licences":                  "GPL",
	} {
		got := cairn("", strings.Fields(command+" --http "+node.Listener.Addr().String())...)
		if got.code != cli.ExitOK || !strings.Contains(got.out, want) {
			t.Errorf("%s: got %+v, want %s", command, got, want)
		}
	}
}

func TestBackupOfThePreviousReleaseOmitsItsParameter(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		response := `{"code":"conflict","message":"the request was understood"}`
		if r.URL.RawQuery != "" {
			response = `{"code":"invalid_request","message":"query.unencrypted: unknown parameter"}`
		}
		http.Error(w, response, http.StatusBadRequest)
	}))
	defer node.Close()
	if got := cairn("", "backup", "--no-encryption", "--to", "-", "--http", node.Listener.Addr().String()); !strings.Contains(got.errs, "was understood") {
		t.Errorf("%+v", got)
	}
}
