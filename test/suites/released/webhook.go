package main

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"cairn/test/harness"
)

// webhook stores the lines of an HTTP sink, and ignores a repeated Idempotency-Key. So it shows
// repeats if the new build retries a request of the release under another key.
type webhook struct {
	*httptest.Server
	failing atomic.Bool // it stores a request, but responds with an error
	failed  chan struct{}

	mu    sync.Mutex // protects the fields below; nothing is called while it is held
	keys  map[string]bool
	lines []string
}

func startWebhook() *webhook {
	h := &webhook{keys: map[string]bool{}, failed: make(chan struct{}, 1)}
	h.Server = httptest.NewServer(h)
	return h
}

func (h *webhook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	text, err := io.ReadAll(r.Body)
	failing := h.failing.Load() // before the lines can be seen
	stored := err == nil && h.store(r.Header.Get("Idempotency-Key"), string(text))
	if err == nil && !failing {
		return
	}
	w.WriteHeader(http.StatusServiceUnavailable)
	if stored {
		select {
		case h.failed <- struct{}{}:
		default:
		}
	}
}

func (h *webhook) store(key, text string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.keys[key] {
		return false
	}
	h.keys[key], h.lines = true, append(h.lines, strings.Fields(text)...)
	return true
}

// awaitFailure waits until a new request has been stored while failing is set.
func (h *webhook) awaitFailure(ctx context.Context) error {
	select {
	case <-h.failed:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(harness.Timeout):
		return errors.New("the HTTP sink sends no request")
	}
}

func (h *webhook) received() ([]string, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.lines, nil
}
