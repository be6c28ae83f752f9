package services_test

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"cairn/engine/base/limits"
	"cairn/engine/node"
	"cairn/engine/servicekit/route"
)

func TestInvalidRequestsNameTheirFault(t *testing.T) {
	h := openCluster(t).anonymous()
	for _, x := range []struct {
		method, path string
		body         any
		status       int
		code, text   string
	}{
		{"GET", "/nothing", nil, 404, "unknown_route", "openapi.json"},
		{"DELETE", "/cluster", nil, 405, "method_not_allowed", "only GET"},
		{"GET", "/znodes", nil, 400, "invalid_request", "query.path: this parameter is required"},
		{"GET", "/znodes?path=/&path=/a", nil, 400, "invalid_request", "only once"},
		{"GET", "/znodes?path=/&pth=/a", nil, 400, "invalid_request", "query.pth: unknown parameter"},
		{"GET", "/znodes?path=%zz", nil, 400, "invalid_request", "invalid query string"},
		{"GET", "/users?limit=0", nil, 400, "invalid_request", "query.limit"},
		{"GET", "/users?limit=4294967297", nil, 400, "invalid_request", "32-bit integer"},
		{"GET", "/users?after=x", nil, 400, "invalid_request", "previous page"},
		{"GET", "/znodes/watch?path=/&recursive=yes", nil, 400, "invalid_request", "true or false"},
		{"DELETE", "/cluster/nodes/one", nil, 400, "invalid_request", "path.id"},
		{"POST", "/znodes", nil, 400, "invalid_request", "needs a JSON body"},
		{"POST", "/znodes", `{"path":}`, 400, "invalid_request", "at byte 9"},
		{"POST", "/znodes", `{"path":"/a"} {}`, 400, "invalid_request", "more text follows"},
		{"POST", "/znodes", "{\"path\":\"/\xff\"}", 400, "invalid_request", "not valid UTF-8"},
		{"POST", "/znodes", `null`, 400, "invalid_request", "expected object"},
		{"POST", "/znodes", `{}`, 400, "invalid_request", "path"},
		{"POST", "/znodes", `{"Path":"/a"}`, 400, "invalid_request", "body.Path: unknown property"},
		{"POST", "/znodes", `{"path":"/a","ttl_ms":"soon"}`, 400, "invalid_request", "body.ttl_ms: expected a 64-bit integer"},
		{"POST", "/znodes", `{"path":"/a","ttl_ms":9223372036854775808}`, 400, "invalid_request", "not a 64-bit integer"},
		{"POST", "/znodes", `{"path":"/a","data":{}}`, 400, "invalid_request", "exactly one of"},
		{"POST", "/znodes", `{"path":"/a","acl":[{"scheme":"ip","id":"","permissions":["all"]}]}`, 400, "invalid_request", "body.acl[0].permissions[0]"},
		{"POST", "/znodes", strings.Repeat("[", 50_000), 400, "invalid_request", "max depth"},
		{"POST", "/znodes", `{"path":"/a","acl":[` + strings.Repeat("{},", limits.APIBodyValuesMax) + `{}]}`, 413, "too_large", "values"},
		{"POST", "/session", strings.Repeat(" ", limits.APISmallBodyBytesMax+1), 413, "too_large", "16384 bytes"},
		{"POST", "/session", io.MultiReader(strings.NewReader(strings.Repeat(" ", limits.APISmallBodyBytesMax+1))), 413, "too_large", "16384 bytes"},
	} {
		if p := h.do(x.method, x.path, x.body).wantError(x.status, x.code); !strings.Contains(p.Message, x.text) {
			t.Errorf("%s %s %.60v: %s", x.method, x.path, x.body, p.Message)
		}
	}
	h.with("Content-Type", "text/plain").do("POST", "/znodes", `{"path":"/a"}`).wantError(415, "unsupported_media_type")
	if p := h.do("POST", "/znodes", `{"path":"/a","acl":[`+strings.Repeat("{},", 10_000)+`{}]}`).wantError(400, "invalid_request"); len(p.Details) != 3 {
		t.Errorf("validation went on after the first invalid element: %+v", p.Details)
	}
}

func TestRequestsAsClientsReallySendThem(t *testing.T) {
	h := openCluster(t).anonymous().with("Content-Type", "Application/JSON; charset=utf-8")
	path := newZnode()
	h.do("POST", "/znodes", "\ufeff{\r\n\"path\": \""+path+"\", \"data\": {\"text\": \"<b>\u009b\"}}\r\n").want(201)
	r := h.do("GET", "/znodes?path="+path, nil).want(200)
	if !bytes.Contains(r.Body, []byte(`"<b>\u009b"`)) || r.Header.Get("X-Content-Type-Options") != "nosniff" || r.Header.Get("Cache-Control") != "no-store" {
		t.Errorf("%s %v", r.Body, r.Header)
	}
	h.do("HEAD", "/znodes/watch?path=/", nil).want(200)
}

func TestStreamsAreLimitedAndReleased(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, clusterOptions{Users: true, Configure: func(_ int, cfg *node.Config, _ *node.Deps) { cfg.Limits = limits.Derive(limits.MemoryMin) }})
	const watch = "/znodes/watch?path=/"
	var streams []*lines
	for range limits.ServicesOf(limits.Derive(limits.MemoryMin)).StreamsMax - 1 {
		streams = append(streams, c.as("alice").stream(watch))
	}
	if r := c.as("alice").do("GET", watch, nil); r.wantError(503, "busy").Code != "" && r.Header.Get("Retry-After") == "" {
		t.Error("no Retry-After")
	}
	last := c.as("bob").stream(watch) // one user cannot take the last slot
	c.as("alice").getZnode("/")       // nor do streams hold up short requests
	for _, s := range streams {
		s.close()
	}
	sessions := c.node(1).Components(t).Ensemble.LocalSessions
	eventually(t, "the closed streams have released their sessions", func() bool { return sessions() == 1 })
	c.as("alice").stream(watch)
	c.stop(1)
	var line struct{ Error route.Problem }
	if last.next(&line); !strings.Contains(line.Error.Message, "shutting down") {
		t.Errorf("%+v", line)
	}
}
