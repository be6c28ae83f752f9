// Package httpjson writes the JSON responses of the node's HTTP routes outside /api/v1.
//
// It has no state and starts no goroutine. Authentication and limits belong to package httpserver.
// Errors from writing a response are ignored, because they only mean that the client has
// disconnected.
package httpjson

import (
	"encoding/json"
	"net/http"
)

// Write responds with status 200 and the value as JSON.
func Write(w http.ResponseWriter, value any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(value)
}

// WriteStatus responds with {"ok":true} if err is nil. Otherwise it responds with errorStatus and
// {"ok":false,"error":"…"}.
func WriteStatus(w http.ResponseWriter, err error, errorStatus int) {
	w.Header().Set("Content-Type", "application/json")
	body := struct {
		OK    bool   `json:"ok"`
		Error string `json:"error,omitempty"`
	}{OK: err == nil}
	if err != nil {
		body.Error = err.Error()
		w.WriteHeader(errorStatus)
	}
	_ = json.NewEncoder(w).Encode(body)
}

// Get returns a handler that responds with the result of f.
func Get[T any](f func(*http.Request) T) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { Write(w, f(r)) })
}

// Probe returns a handler that responds with {"ok":true}, or with status 503 if check fails.
func Probe(check func() error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		WriteStatus(w, check(), http.StatusServiceUnavailable)
	})
}
