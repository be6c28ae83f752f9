package setup

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"cairn/platform/appliance/claim"
	"cairn/platform/appliance/firstboot"
	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/webserver"
	"cairn/platform/vfs"
)

const (
	ioTimeout    = 2 * time.Minute
	closeTimeout = 3 * time.Second
)

// Config describes the machine.
type Config struct {
	// Dir holds the setup's own files. SettingsFile is the machine's cairn.toml.
	Dir, SettingsFile string
	Version, Board    string
	// NeedsCode makes each claim present the code on the machine's screen.
	NeedsCode bool
	// Pause is the interval of polls and retries; 0 means two seconds.
	Pause time.Duration
}

// Deps connect a Server to the machine.
type Deps struct {
	FS     vfs.FS
	Log    *slog.Logger
	Uptime func() time.Duration
	// Name returns the host name, or "" until the network is up.
	Name   func() string
	Listen func(network, address string) (net.Listener, error)
	Peers  claim.Client
	// Show is called at each poll, and with the zero Presence when the ports close.
	Show     func(Presence)
	Blink    func()
	SetClock func(time.Time) error
	// Assets serves the web console's files below /ui/.
	Assets   http.Handler
	Settings func(file []byte) (settings.Settings, error)
	SiteFile firstboot.Load
	Node     Node
	// Encrypt takes the files of a claim with encryption, by path. Once Claimed is closed, the caller must
	// close the Server, write the files to an encrypted file system, and call Resume.
	Encrypt func(files map[string][]byte) error
	// ProbeTPM fails unless the machine can seal a key.
	ProbeTPM func() error
	// HashPassword returns a password-hash for [admin], and WithoutPassword puts one into a cairn.toml.
	HashPassword    func(name, password string) (string, error)
	WithoutPassword func(file []byte) ([]byte, error)
}

// Server serves the setup on ports 80 and 443.
type Server struct {
	cfg         Config
	deps        Deps
	store       store
	kept        *settings.Settings // nil unless the Server is from Reopen
	fingerprint string
	listeners   []*http.Server
	ctx         context.Context
	cancel      context.CancelFunc
	tasks       sync.WaitGroup
	claimed     chan struct{} // closed once the settings are stored
	portsClosed chan struct{}
	restores    chan restoreRequest // received only while the coordinator waits for a backup
	ordering    sync.Mutex          // held during an order or an upload; only taken with TryLock
	searching   sync.Mutex          // held during a search; protects found and foundAt
	found       []claim.Machine
	foundAt     time.Duration
	describing  sync.Mutex // held while the settings for clients are read; protects clients
	clients     clientSettings

	mu       sync.Mutex // protects the fields below; held while the settings are stored
	gate     gate
	reserved ownerClock // of the last reservation
	stored   bool
	plan     *plan         // immutable; nil unless this machine is the coordinator
	activity activity      // of the plan's current step
	closesAt time.Duration // the uptime at which the coordinator's ports close
}

// Open starts the setup of a machine that has neither settings nor data.
func Open(cfg Config, deps Deps) (*Server, error) {
	s := newServer(cfg, deps)
	if _, err := deps.FS.Stat(cfg.SettingsFile); !errors.Is(err, vfs.ErrNotExist) {
		return nil, cmp.Or(err, errClaimed)
	}
	if err := errors.Join(s.store.remove(planName), s.start()); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Resume continues an interrupted setup, on a machine whose settings have the given join secret. If
// there is none to continue, it deletes the setup's files and returns nil.
func Resume(cfg Config, deps Deps, secret string) (*Server, error) {
	s, p := newServer(cfg, deps), new(plan)
	err := s.store.read(planName, p)
	if errors.Is(err, vfs.ErrNotExist) {
		return nil, s.store.remove("")
	}
	if err != nil || p.Secret != secret || p.Done < 0 || p.Done > len(p.Steps) {
		return nil, errors.Join(err, s.store.remove(""))
	}
	s.gate = gate{holder: p.ID, claimed: true}
	s.markStored(p)
	if err := s.start(); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func newServer(cfg Config, deps Deps) *Server {
	cfg.Pause = cmp.Or(cfg.Pause, 2*time.Second)
	s := &Server{
		cfg: cfg, deps: deps, store: store{deps.FS, cfg.Dir},
		claimed: make(chan struct{}), portsClosed: make(chan struct{}), restores: make(chan restoreRequest),
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Claimed returns a channel that is closed once the machine's settings are stored.
func (s *Server) Claimed() <-chan struct{} { return s.claimed }

// Ended returns a channel that is closed once the Server has closed its ports.
func (s *Server) Ended() <-chan struct{} { return s.portsClosed }

// Coordinates reports whether the Server must keep running beside the node.
func (s *Server) Coordinates() bool { return s.currentPlan() != nil }

// Close lets requests in progress finish, and stops the Server.
func (s *Server) Close() {
	s.cancel()
	s.tasks.Wait()
	s.closePorts()
}

func (s *Server) start() error {
	certificate, code, err := s.store.credentials()
	if err != nil {
		return fmt.Errorf("store the certificate for the setup: %w", err)
	}
	s.fingerprint = claim.Fingerprint(certificate.Certificate[0])
	if s.cfg.NeedsCode {
		s.gate.code = code
	}
	secure := &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{certificate}}
	err = errors.Join(s.listen(80, nil, s.plainRoutes()), s.listen(claim.Port, secure, s.secureRoutes()))
	if err == nil {
		s.tasks.Go(s.watch)
		s.tasks.Go(s.finish)
	}
	return err
}

type connectionKey struct{}

func (s *Server) listen(port int, secure *tls.Config, routes http.Handler) error {
	server := &http.Server{
		Addr: fmt.Sprint(":", port), TLSConfig: secure, Handler: s.guard(routes), ReadTimeout: ioTimeout, WriteTimeout: ioTimeout,
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, connectionKey{}, c)
		},
	}
	s.listeners = append(s.listeners, server)
	return webserver.Start(server, "setup connection", s.deps.Listen, s.deps.Log)
}

// watch shows the machine's state until it is time to close the ports.
func (s *Server) watch() {
	for p, open := s.presence(); open; p, open = s.presence() {
		s.deps.Show(p)
		if !s.pause() {
			break
		}
	}
	s.deps.Show(Presence{})
	s.closePorts()
	close(s.portsClosed)
	if errors.Is(s.unclaimed(), errLate) {
		s.deps.Log.Warn("the time for the setup has expired: switch the machine off and on to set it up")
	}
}

func (s *Server) presence() (p Presence, open bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.deps.Uptime()
	p = Presence{s.deps.Name(), s.deps.Peers.Networks(), s.fingerprint, s.gate.code, s.gate.open(now) == nil, s.gate.kept}
	if s.plan != nil {
		return p, now < s.closesAt
	}
	return p, s.gate.kept || now < max(Window, s.gate.until)
}

func (s *Server) closePorts() {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	for _, server := range s.listeners {
		if server.Shutdown(ctx) != nil {
			_ = server.Close() // the listener is closed already
		}
	}
}

// pause waits for one interval. It returns false if the Server is closing.
func (s *Server) pause() bool {
	select {
	case <-s.ctx.Done():
		return false
	case <-time.After(s.cfg.Pause):
		return true
	}
}

func (s *Server) unclaimed() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.gate.open(s.deps.Uptime())
}

func (s *Server) currentPlan() *plan {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.plan
}
