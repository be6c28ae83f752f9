//go:build site

package site

import (
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"cairn/test/site/ledger"
)

// webhook is the HTTP sink's server. It ignores a request whose Idempotency-Key it has seen, so
// docs/connect/http-sink.md promises it each record once.
type webhook struct {
	t       *testing.T
	address string

	mu      sync.Mutex        // protects the fields below
	bodies  map[string]string // by key
	records snapshot
	batches []snapshot // the records of each request
}

func startWebhook(t *testing.T) *webhook {
	h := &webhook{t: t, bodies: map[string]string{}, records: snapshot{}}
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	h.address = server.Listener.Addr().String()
	return h
}

func (h *webhook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	if len(body) == 0 { // the sink probes a server whose requests fail
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	key := r.Header.Get("Idempotency-Key")
	if earlier, ok := h.bodies[key]; ok {
		if earlier != string(body) {
			h.t.Errorf("the HTTP sink has sent two bodies with the key %s:\n%.500s\n%.500s", key, earlier, body)
		}
		return
	}
	h.bodies[key] = string(body)
	var records []struct{ Topic, Key, Value string }
	if err := json.Unmarshal(body, &records); err != nil {
		h.t.Errorf("the HTTP sink has sent %.500q: %v", body, err)
	}
	batch := snapshot{}
	for _, r := range records {
		e := entryOf(r.Topic, r.Key, r.Value)
		h.records[r.Topic], batch[r.Topic] = append(h.records[r.Topic], e), append(batch[r.Topic], e)
	}
	h.batches = append(h.batches, batch)
}

// survivors returns the other records of the requests that had a lost record. The sink cannot repeat
// such a request, so it may send them under a new key.
func (h *webhook) survivors(topic string, lost []ledger.Entry) (rest []ledger.Entry) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, batch := range h.batches {
		if kept := without(batch[topic], lost); len(kept) < len(batch[topic]) {
			rest = append(rest, kept...)
		}
	}
	return rest
}

func (h *webhook) received() snapshot {
	h.mu.Lock()
	defer h.mu.Unlock()
	return maps.Clone(h.records)
}
