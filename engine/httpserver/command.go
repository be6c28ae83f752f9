package httpserver

import (
	"mime"
	"net/http"
)

// Command is the handler of an HTTP route that changes state or reveals a secret. Until the
// cluster's first user exists, the route serves only clients on the node's own machine. To keep web
// pages from calling it (CSRF), the route accepts only a JSON POST without an Origin header, which
// a browser does not send.
type Command http.HandlerFunc

// commandElsewhere is the error for a client on another machine that calls a Command route while
// the cluster has no users.
const commandElsewhere = "the cluster has no users yet, so it accepts this command only from the node itself: " +
	"run the command there without --http, and with CAIRN_DATA set to the node's data directory"

// ServeHTTP implements http.Handler.
func (f Command) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	mediaType, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")) // empty after an error
	if r.Method != http.MethodPost || r.Header.Get("Origin") != "" || mediaType != "application/json" {
		http.Error(w, "expected a POST request with Content-Type application/json and no Origin header", http.StatusMethodNotAllowed)
		return
	}
	f(w, r)
}
