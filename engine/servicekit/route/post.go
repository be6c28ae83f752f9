package route

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"cairn/engine/auth"
	"cairn/engine/httpserver"
)

// Post serves a request without a body as if it had come through the Unix socket. The path is below
// Prefix, and the caller has authorized its own client.
func (a *API) Post(ctx context.Context, path string) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, Prefix+path, http.NoBody)
	if err != nil {
		return err
	}
	w := &recorder{header: http.Header{}}
	a.Handler(func(*httpserver.Section, *http.Request, httpserver.Claim) (httpserver.Login, *httpserver.Refusal) {
		return httpserver.Login{Role: auth.Admin}, nil
	}).ServeHTTP(w, r)
	if w.status < http.StatusMultipleChoices {
		return nil
	}
	var problem struct {
		Message string `json:"message"`
	}
	_ = json.Unmarshal(w.Bytes(), &problem) // the status is enough
	return fmt.Errorf("POST %s has status %d: %s", path, w.status, problem.Message)
}

// recorder is an http.ResponseWriter in memory.
type recorder struct {
	bytes.Buffer
	header http.Header
	status int
}

func (r *recorder) Header() http.Header    { return r.header }
func (r *recorder) WriteHeader(status int) { r.status = status }
