package unlock

import (
	_ "embed"
	"encoding/json"
	"html"
	"io"
	"net/http"
	"os"
	"strings"

	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/status"
)

const requestBytesMax = 4 << 10

// The pages have no script. page.html is the frame of both.
var (
	//go:embed page.html
	frame string
	//go:embed locked.html
	lockedPage string
)

const unlockedPage = `<h1>${name} is unlocked</h1><p>Its node is starting, and will present the cluster's certificate.</p>` +
	`<a class="button primary" href="/ui/">Open the console</a>`

// Page is the rescue page of a locked machine. It needs no login and no limit on attempts: it shows only
// what the disk reveals anyway, and a recovery key cannot be guessed.
type Page struct {
	Fingerprint string
	Name        func() string
	Reasons     func() []string
	Recover     func(settings.RecoveryKey) error
	// Assets, if not nil, serves the web console's style sheet and images.
	Assets http.Handler
}

// Handler returns the routes.
func (p Page) Handler() http.Handler {
	mux := http.NewServeMux()
	for _, path := range []string{"/{$}", "/ui/{$}"} {
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, _ *http.Request) { p.show(w, http.StatusOK, lockedPage, "") })
		mux.HandleFunc("POST "+path, p.serveForm)
	}
	if p.Assets != nil {
		mux.Handle("GET /ui/{file}", p.Assets)
	}
	mux.HandleFunc("GET "+status.Lock, func(w http.ResponseWriter, _ *http.Request) {
		respond(w, http.StatusOK, status.LockStatus{Reasons: p.Reasons()})
	})
	mux.HandleFunc("POST "+status.Unlock, p.serveUnlock)
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		respond(w, http.StatusServiceUnavailable, map[string]string{"error": "this machine is locked"})
	})
	return http.MaxBytesHandler(mux, requestBytesMax)
}

func (p Page) serveForm(w http.ResponseWriter, r *http.Request) {
	if err := p.try(r.PostFormValue("key")); err != nil {
		p.show(w, http.StatusForbidden, lockedPage, err.Error())
		return
	}
	p.show(w, http.StatusOK, unlockedPage, "")
}

func (p Page) serveUnlock(w http.ResponseWriter, r *http.Request) {
	var q status.UnlockRequest
	_ = json.NewDecoder(r.Body).Decode(&q) // an invalid request has no key
	if err := p.try(q.RecoveryKey); err != nil {
		respond(w, http.StatusConflict, map[string]string{"error": err.Error()})
		return
	}
	respond(w, http.StatusOK, map[string]bool{"ok": true})
}

func (p Page) try(text string) error {
	key, err := settings.RecoveryKeyIn(text)
	if err != nil {
		return err
	}
	return p.Recover(key)
}

func (p Page) show(w http.ResponseWriter, code int, content, failure string) {
	sentence := func(text string) string { return html.EscapeString(strings.ToUpper(text[:1]) + text[1:] + ".") }
	values := map[string]string{"name": html.EscapeString(p.Name()), "fingerprint": p.Fingerprint}
	for _, reason := range p.Reasons() {
		values["reasons"] += "<li>" + sentence(reason) + "</li>"
	}
	if failure != "" {
		values["failure"] = `<div class="notice bad" role="alert">` + sentence(failure) + "</div>"
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Content-Security-Policy", "default-src 'self'; script-src 'none'; form-action 'self'; frame-ancestors 'none'")
	w.WriteHeader(code)
	page := os.Expand(strings.Replace(frame, "${content}", content, 1), func(key string) string { return values[key] })
	_, _ = io.WriteString(w, page) // fails only if the client has disconnected
}

func respond(w http.ResponseWriter, code int, value any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(value) // fails only if the client has disconnected
}
