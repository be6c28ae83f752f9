package appliance

import (
	"encoding/json"
	"io"
	"mime"
	"net/http"
	"os"
	"time"

	"cairn/platform/appliance/secureboot"
	"cairn/platform/appliance/status"
	"cairn/platform/plaintext"
)

// Page is an endpoint that the appliance adds to the node's HTTP server.
type Page struct {
	Path, Title string
	// Viewers opens the endpoint to users with the viewer role, in addition to admins.
	Viewers bool
	// BytesMax is the maximum size of the request body, for an endpoint that accepts large, slow
	// uploads. If it is 0, the endpoint accepts only small bodies.
	BytesMax int64
	Handler  http.Handler
}

// operations returns what an admin can do with the machine.
func (m *machine) operations() status.Operations {
	admin := m.settingsStore.settings.Admin
	return status.Operations{
		Status: m.describe, Log: machineLog, Update: m.installUpdate, Time: m.setTime, Reset: m.reset, Disks: m.listDisks, Move: m.requestMove,
		Settings: m.settingsStore.file, TrySettings: m.trySettings, Confirm: m.confirmSettings, Network: m.addressing, TryNetwork: m.tryAddressing,
		Restart: func() { m.ending.whenSafe(reboot) }, Off: func() { m.ending.whenSafe(powerOff) },
		AddPeer: m.addPeer, Peers: m.peers.all, Admin: m.settingsStore.admin, SharedSettings: m.sharedSettings,
		Encryption: m.crypt.operations(), SetClock: m.setClockTo, OnTime: func(confirm func() error) { m.clock.confirm.Store(&confirm) },
		OnReset:   func(describe func() status.Membership) { m.membership.Store(&describe) },
		AdminHash: admin.PasswordHash, Secure: admin.Setup && admin.Secure,
	}
}

// pages returns the appliance's HTTP endpoints.
func (m *machine) pages() []Page {
	do := m.operations()
	overview := status.MachineHandler{Handler: getJSON(func() (status.Status, error) { return do.Status(), nil }), Operations: do}
	return []Page{
		{Path: status.Machine, Title: "the machine's version, network and updates", Viewers: true, Handler: overview},
		{Path: status.Log, Title: "the log of the kernel and cairn since boot", Handler: getFile("text/plain; charset=utf-8", do.Log)},
		{Path: status.Licences, Title: "the licences and source versions of the software in this image", Viewers: true, Handler: get(serveLicences)},
		{Path: status.Update, BytesMax: status.UpdateFileBytesMax, Handler: post(status.UpdateType, do.Update)},
		{Path: status.Settings, Handler: serveSettings(do)},
		{Path: status.Confirm, Handler: post("", func(io.Reader) error { return do.Confirm() })},
		{Path: status.Restart, Handler: post("", func(io.Reader) error { do.Restart(); return nil })},
		{Path: status.Off, Handler: post("", func(io.Reader) error { do.Off(); return nil })},
		{Path: status.Time, Handler: postJSON(do.Time)},
		{Path: status.Reset, Handler: postJSON(do.Reset)},
		{Path: status.Disks, Title: "the machine's disks", Handler: getJSON(do.Disks)},
		{Path: status.Move, Handler: postJSON(do.Move)},
	}
}

func (m *machine) installUpdate(file io.Reader) error {
	if m.moves.order() != nil {
		return errMoving
	}
	file, err := m.crypt.admitUpdate(file)
	if err != nil {
		return err
	}
	before := m.health()
	before.Network |= m.node.probeCentre(m.ending.ctx)
	return m.versions.install(file, before)
}

func (m *machine) trySettings(file []byte) error {
	err := m.settingsStore.try(file)
	if err == nil {
		m.ending.whenSafe(restartNode)
	}
	return err
}

func get(show func(http.ResponseWriter) error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			http.Error(w, "this endpoint requires GET", http.StatusMethodNotAllowed)
			return
		}
		if err := show(w); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
}

func getFile(contentType string, read func() ([]byte, error)) http.Handler {
	return get(func(w http.ResponseWriter) error {
		file, err := read()
		if err == nil {
			w.Header().Set("Content-Type", contentType)
			_, _ = w.Write(file) // fails only if the client has disconnected
		}
		return err
	})
}

func getJSON[T any](read func() (T, error)) http.Handler {
	return get(func(w http.ResponseWriter) error {
		value, err := read()
		if err != nil {
			return err
		}
		w.Header().Set("Content-Type", "application/json")
		return json.NewEncoder(w).Encode(value)
	})
}

func postJSON[T any](do func(T) error) http.Handler {
	return post("", func(body io.Reader) error {
		var q T
		if err := json.NewDecoder(body).Decode(&q); err != nil {
			return err
		}
		return do(q)
	})
}

// post returns a handler for a POST endpoint. Requests must have the Content-Type given in the
// first argument, or application/json if that argument is empty. This prevents cross-site request
// forgery, because a web page cannot send such a content type across origins
// (fetch.spec.whatwg.org, CORS-safelisted request-header).
func post(kind string, do func(body io.Reader) error) http.Handler {
	if kind == "" {
		kind = "application/json"
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// a malformed type fails the comparison below
		is, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
		if r.Method != http.MethodPost || r.Header.Get("Origin") != "" || is != kind {
			http.Error(w, "this endpoint requires POST with Content-Type "+kind+" and no Origin header", http.StatusMethodNotAllowed)
			return
		}
		response := struct {
			OK    bool   `json:"ok"`
			Error string `json:"error,omitempty"`
		}{OK: true}
		w.Header().Set("Content-Type", "application/json")
		if err := do(r.Body); err != nil {
			response.OK, response.Error = false, err.Error()
			w.WriteHeader(http.StatusConflict)
		}
		_ = json.NewEncoder(w).Encode(response) // fails only if the client has disconnected
	})
}

func (m *machine) describe() status.Status {
	v := m.versions
	s := status.Status{
		Version: v.release.Version, Board: v.release.Board, Slot: v.booted.String(), Kept: true, Failure: v.failed.Load(),
		Undone: int(m.settingsStore.left() / time.Second), Up: int(uptime() / time.Second), Time: time.Now().UTC(),
		SecureBoot: secureboot.Enforced(os.DirFS(efiVariables)), NeedsRecoveryKey: m.crypt.needsRecoveryKey(),
	}
	if source := m.clock.source.Load(); source != nil {
		s.TimeSource = string(*source)
	}
	if why := v.waits.Load(); why != nil {
		s.Kept, s.Trial = false, *why
	}
	if n := m.network.Load(); n != nil {
		s.Network = n.String() + n.Routing()
	}
	return s
}

// serveSettings returns the settings on GET and replaces them on POST. The settings include the
// join secret. That is acceptable because only admins may use this endpoint, and admins may see the
// secret anyway.
func serveSettings(do status.Operations) http.Handler {
	show := getFile(status.SettingsType, do.Settings)
	change := post(status.SettingsType, func(body io.Reader) error {
		text, err := io.ReadAll(io.LimitReader(body, plaintext.BytesMax))
		if err == nil {
			err = do.TrySettings(text)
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
