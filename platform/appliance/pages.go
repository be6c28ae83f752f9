package appliance

import (
	"encoding/json"
	"io"
	"mime"
	"net/http"
	"path/filepath"
	"time"

	"cairn/platform/appliance/slot"
	"cairn/platform/appliance/status"
	"cairn/platform/plaintext"
	"cairn/platform/vfs"
)

// Page is a path of the node's HTTP port that the machine answers.
type Page struct {
	Path, Title string
	// Viewers may ask too, and not admins alone.
	Viewers bool
	// BytesMax is the size of a body that may take its time; 0: bodies are small.
	BytesMax int64
	Handler  http.Handler
}

// pages are what the machine answers itself.
func (m *machine) pages() []Page {
	return []Page{
		{Path: status.Machine, Title: "the machine's version, network and updates", Viewers: true, Handler: get(m.serveStatus)},
		{Path: status.Log, Title: "what the machine's kernel and cairn have said since the start", Handler: get(m.serveLog)},
		{Path: status.Update, BytesMax: status.UpdateBytesMax + 1<<20, Handler: post(status.UpdateType, func(body io.Reader) error {
			return m.versions.install(body, m.health())
		})},
		{Path: status.Settings, Handler: m.serveSettings()},
		{Path: status.Confirm, Handler: post("", func(io.Reader) error { return m.wishes.confirm() })},
		{Path: status.Restart, Handler: post("", func(io.Reader) error { m.ending.inTurn(restart); return nil })},
		{Path: status.Off, Handler: post("", func(io.Reader) error { m.ending.inTurn(off); return nil })},
		{Path: status.Time, Handler: post("", m.setTime)},
		{Path: status.Reset, Handler: post("", m.reset)},
	}
}

// reset has the data erased at the next start. The settings may stay: they go where people put them.
func (m *machine) reset(body io.Reader) error {
	var q status.Erasing
	if err := json.NewDecoder(body).Decode(&q); err != nil {
		return err
	}
	if m.versions.owner == nil {
		return errNoUpdates
	}
	if q.KeepSettings {
		text, err := m.wishes.file()
		if err == nil && len(text) > 0 {
			err = m.boot.change(func() error { return vfs.WriteFile(vfs.OS(), filepath.Join(bootDir, settingsName), text) })
		}
		if err != nil {
			return err
		}
	}
	err := m.versions.note(func(meta *slot.Meta) { meta.Reset = true })
	if err == nil {
		m.ending.inTurn(restart)
	}
	return err
}

func get(show func(http.ResponseWriter) error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			http.Error(w, "GET is expected", http.StatusMethodNotAllowed)
			return
		}
		if err := show(w); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
}

// post is a command. It takes what a program sends, and not a web page: those cannot send its content
// type (fetch.spec.whatwg.org, CORS-safelisted request-header). "" stands for JSON.
func post(kind string, do func(body io.Reader) error) http.Handler {
	if kind == "" {
		kind = "application/json"
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		is, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")) // one that cannot be read is another
		if r.Method != http.MethodPost || r.Header.Get("Origin") != "" || is != kind {
			http.Error(w, "POST "+kind+" is expected", http.StatusMethodNotAllowed)
			return
		}
		answer := struct {
			OK    bool   `json:"ok"`
			Error string `json:"error,omitempty"`
		}{OK: true}
		w.Header().Set("Content-Type", "application/json")
		if err := do(r.Body); err != nil {
			answer.OK, answer.Error = false, err.Error()
			w.WriteHeader(http.StatusConflict)
		}
		_ = json.NewEncoder(w).Encode(answer) // who asked has gone if it fails
	})
}

func (m *machine) serveStatus(w http.ResponseWriter) error {
	v := m.versions
	s := status.Status{
		Version: v.release.Version, Board: v.release.Board, Slot: v.booted.String(), Kept: true, Failure: v.failed.Load(),
		Undone: int(m.wishes.left() / time.Second), Up: int(uptime() / time.Second), Time: time.Now().UTC(),
	}
	if source := m.clock.source.Load(); source != nil {
		s.TimeSource = string(*source)
	}
	if why := v.waits.Load(); why != nil {
		s.Kept, s.Trial = false, *why
	}
	if n := m.network.Load(); n != nil {
		s.Network = n.String()
	}
	w.Header().Set("Content-Type", "application/json")
	return json.NewEncoder(w).Encode(s)
}

func (m *machine) serveLog(w http.ResponseWriter) error {
	text, err := kernelLog()
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = w.Write(text) // as above
	return nil
}

// serveSettings shows the settings to admins, who may see the secret anyway, and takes others.
func (m *machine) serveSettings() http.Handler {
	show := get(func(w http.ResponseWriter) error {
		text, err := m.wishes.file()
		if err != nil {
			return err
		}
		w.Header().Set("Content-Type", status.SettingsType)
		_, _ = w.Write(text) // as above
		return nil
	})
	change := post(status.SettingsType, func(body io.Reader) error {
		text, err := io.ReadAll(io.LimitReader(body, plaintext.BytesMax))
		if err == nil {
			err = m.wishes.try(text)
		}
		if err == nil {
			m.ending.inTurn(anew)
		}
		return err
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			show.ServeHTTP(w, r)
			return
		}
		change.ServeHTTP(w, r)
	})
}
