package fleetsim

import (
	"bytes"
	"io"
	"net/http"
	"slices"
	"sync"
)

// webhook is an HTTP server at a location of its own. It rejects bodies with the word "poison".
type webhook struct {
	*location
	url string

	mu     sync.Mutex // protects bodies
	bodies []string
}

func (w *world) startWebhook() *webhook {
	h := &webhook{location: w.newLocation()}
	l, err := w.network.Listen("tcp", h.addHost(1)+":25080")
	w.must(err)
	h.url = "http://" + l.Addr().String()
	server := &http.Server{Handler: h}
	go server.Serve(l)
	w.Cleanup(func() { server.Close() })
	return h
}

func (h *webhook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil || bytes.Contains(body, []byte("poison")) {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.bodies = append(h.bodies, string(body))
}

func (h *webhook) received() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.bodies)
}
