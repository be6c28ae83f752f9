package setup

import (
	_ "embed"
	"encoding/json"
	"errors"
	"html"
	"io"
	"net/http"
	"os"
	"time"

	"cairn/platform/appliance/claim"
)

const (
	requestBytesMax = 64 << 10
	pagePath        = "/ui/setup.html"
)

// welcomePage has no script. A second request for cairn.local might reach another machine.
//
//go:embed welcome.html
var welcomePage string

// plainRoutes accept no input.
func (s *Server) plainRoutes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", s.welcome)
	mux.HandleFunc("GET "+pagePath, s.welcome)
	mux.Handle("GET /ui/{file}", s.deps.Assets)
	return mux
}

func (s *Server) secureRoutes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", s.redirect)
	mux.Handle("GET /ui/{file}", s.deps.Assets)

	// For the coordinator, and for a cluster that adopts the machine.
	mux.Handle("GET "+claim.PathMachine, s.whileUnclaimed(query(s.describe)))
	mux.Handle("POST "+claim.PathBlink, s.whileUnclaimed(command(s.blink)))
	mux.Handle("POST "+claim.PathReserve, command(s.reserve))
	mux.Handle("POST "+claim.PathRelease, command(s.release))
	mux.Handle("POST "+claim.PathCommit, command(func(q claim.Request) error { return s.commit(q, nil) }))

	// For the page.
	mux.Handle("GET /setup/v1/machines", s.whileUnclaimed(query(s.search)))
	mux.Handle("POST /setup/v1/machines/blink", s.whileUnclaimed(command(func(to claim.Target) error {
		return s.send(to, claim.PathBlink, claim.Request{}, s.blink)
	})))
	mux.Handle("GET /setup/v1/recovery-key", s.whileUnclaimed(query(proposeKey)))
	mux.HandleFunc("POST /setup/v1/order", s.serveOrder)
	mux.Handle("GET /setup/v1/progress", s.forOwner(query(s.progress)))
	mux.Handle("POST /setup/v1/backup", s.forOwner(s.receiveBackup))
	mux.Handle("POST /setup/v1/restore", s.forOwner(command(s.requestRestore)))
	mux.Handle("POST /setup/v1/close", s.forOwner(command(s.leave)))
	return mux
}

// secureHost returns a host that reaches only this machine.
func (s *Server) secureHost(r *http.Request) string {
	if name := s.deps.Name(); name != "" && hostOf(r) != localAddress(r).String() {
		return name + ".local"
	}
	return urlHost(localAddress(r))
}

func (s *Server) redirect(w http.ResponseWriter, r *http.Request) {
	http.Redirect(w, r, "https://"+s.secureHost(r)+pagePath, http.StatusFound)
}

func (s *Server) welcome(w http.ResponseWriter, r *http.Request) {
	if s.unclaimed() != nil {
		s.redirect(w, r)
		return
	}
	values := map[string]string{
		"name": s.deps.Name(), "fingerprint": claim.Abbreviate(s.fingerprint),
		"host": s.secureHost(r), "address": urlHost(s.ownAddress(r)),
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", "default-src 'self'; script-src 'none'; frame-ancestors 'none'")
	page := os.Expand(welcomePage, func(key string) string { return html.EscapeString(values[key]) })
	_, _ = io.WriteString(w, page) // fails only if the client has disconnected
}

// ownMachine describes this machine to its page.
type ownMachine struct {
	claim.Machine
	Kept bool `json:"kept,omitempty"` // see Reopen
}

func (s *Server) describe(r *http.Request) (any, error) {
	return ownMachine{Kept: s.kept != nil, Machine: claim.Machine{
		Name: s.deps.Name(), Address: s.ownAddress(r).String(), Fingerprint: s.fingerprint,
		Version: s.cfg.Version, Board: s.cfg.Board, NeedsCode: s.cfg.NeedsCode,
		SecondsLeft: int32((Window - s.deps.Uptime()) / time.Second),
	}}, nil
}

// search lists the machine at an address, or else those that mDNS finds. Requests share a recent result.
func (s *Server) search(r *http.Request) (any, error) {
	if address := r.URL.Query().Get("address"); address != "" {
		m, err := s.deps.Peers.Describe(r.Context(), address)
		return []claim.Machine{m}, err
	}
	s.searching.Lock()
	defer s.searching.Unlock()
	if s.found == nil || s.deps.Uptime()-s.foundAt > s.cfg.Pause {
		s.found = s.deps.Peers.Search(s.ctx)
		s.foundAt = s.deps.Uptime()
	}
	return s.found, nil
}

func (s *Server) blink(claim.Request) error {
	s.deps.Blink()
	return nil
}

func (s *Server) whileUnclaimed(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if err := s.unclaimed(); err != nil {
			respond(w, nil, err)
			return
		}
		next(w, r)
	}
}

func query(read func(*http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		value, err := read(r)
		respond(w, value, err)
	}
}

func command[T any](do func(T) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var q T
		err := decode(w, r, requestBytesMax, &q)
		if err == nil {
			err = do(q)
		}
		respond(w, struct{}{}, err)
	}
}

func decode(w http.ResponseWriter, r *http.Request, bytesMax int64, value any) error {
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, bytesMax)).Decode(value); err != nil {
		return refuse(http.StatusBadRequest, "the request is not valid JSON of at most %d KiB", bytesMax>>10)
	}
	return nil
}

func respond(w http.ResponseWriter, value any, err error) {
	w.Header().Set("Content-Type", "application/json")
	if err != nil {
		refusal := claim.Refusal{Status: http.StatusUnprocessableEntity, Message: err.Error()}
		if own, ok := err.(*claim.Refusal); ok { //nolint:errorlint // a wrapped one is another machine's
			refusal.Status = own.Status
		} else if errors.As(err, new(*claim.Refusal)) {
			refusal.Status = http.StatusConflict
		}
		w.WriteHeader(refusal.Status)
		value = refusal
	}
	_ = json.NewEncoder(w).Encode(value) // fails only if the client has disconnected
}
