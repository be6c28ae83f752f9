// Package zkservice runs a node's ZooKeeper service: the client listeners, their TLS keys, and the
// server behind them (package zkserver).
//
// It starts in two steps. [Listen] opens the listeners before anything slow happens, so that a port
// conflict is reported immediately. [Service.Start] begins serving once the ensemble is open. The
// package's only goroutine of its own reloads the key stores, and [Service.Stop] ends it. The
// protocol itself must stay in zkserver.
package zkservice

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"
	"time"

	"cairn/engine/auth"
	"cairn/engine/auth/policy"
	"cairn/engine/base/limits"
	"cairn/engine/control/accounts"
	"cairn/engine/control/bind"
	"cairn/engine/control/zkconfig"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/spool"
	"cairn/engine/ensemble/zkserver"
	"cairn/engine/ensemble/zkserver/zkadmin"
	"cairn/engine/ensemble/zkserver/zoocfg"
	"cairn/platform/admission"
	"cairn/platform/clock"
	"cairn/platform/keystore"
	"cairn/platform/listen"
	"cairn/platform/observe"
)

// zookeeperVersion is the ZooKeeper release whose behaviour cairn matches, as reported to clients.
const zookeeperVersion = "3.9.5"

// Config configures the service.
type Config struct {
	// Listen is the address of the client port.
	Listen string
	// Logins is the node's CPU budget for handshakes and password checks; nil means no limit.
	Logins *admission.Budget
	// Login requires clients to authenticate. It is ignored if File is set.
	Login bool
	// File is a parsed zoo.cfg, or nil for cairn's defaults.
	File *zoocfg.Config
	// LinearizableReads makes each read wait for a round trip to a quorum. File can also enable it.
	LinearizableReads bool
	// Strict enforces the security settings in File. It is false for a data directory created by
	// cairn's first release, which ignored them; see datadir.Identity.Strict.
	Strict bool
	Limits limits.ZooKeeper
	// SlowRequests is the threshold for logging a request as slow; 0 disables that log.
	SlowRequests time.Duration
	// NodeID, DataDir and Built (the build time) are reported by the four-letter-word commands.
	NodeID  int32
	DataDir string
	Built   time.Time
	// Adjust, if not nil, lets a simulation change the server's configuration.
	Adjust func(*zkserver.Config)
}

// Deps are the dependencies of Start.
type Deps struct {
	Ensemble *ensemble.Ensemble
	Spool    *spool.Spool
	Accounts *accounts.Accounts
	Policy   *policy.Live
	Clock    clock.Clock
	Random   io.Reader
	// ClockSynchronised reports whether the wall clock is reliable enough to check certificates.
	ClockSynchronised func() bool
	// EarliestTime is authority.Policy.Earliest.
	EarliestTime func() time.Time
	// DirSizes returns the sizes in bytes of the ensemble's snapshots and of its log.
	DirSizes func() (snapshots, log int64)
}

// Service is a node's ZooKeeper service. Listen and Start set its fields. After that, its methods
// may be called from any goroutine.
type Service struct {
	cfg      Config
	binder   bind.Binder
	observer *observe.Observer

	client *listen.Listener
	secure *listen.Listener // the TLS-only listener; nil without secureClientPort

	spool      *spool.Spool
	policy     *policy.Live
	users      *auth.Users
	server     *zkserver.Server
	keys       *keystore.Keys     // nil if zoo.cfg names no key store or trust store
	stopReload context.CancelFunc // set together with keys
}

// Check validates the configuration and reads the key stores that it names. It opens no port.
func Check(cfg Config) (warnings []string, err error) {
	if security, address := cfg.security(); address != "" || security.TLS.Unified {
		keys, err := openStores(&security.TLS)
		if err != nil {
			return nil, err
		}
		warnings = slices.Concat(storeProblems(keys, security.TLS))
	}
	return warnings, (&Service{cfg: cfg}).serverConfig().Check()
}

// Listen opens the client listeners. They accept connections only after Start. If an address cannot
// be opened, Listen passes the error to the listenError callback and returns the callback's result.
func Listen(cfg Config, binder bind.Binder, observer *observe.Observer, listenError func(address string, err error) error) (*Service, error) {
	s := &Service{cfg: cfg, binder: binder, observer: observer}
	open := func(network, address string) (net.Listener, error) {
		l, err := binder.Listen(network, address)
		if err != nil {
			return nil, listenError(address, err)
		}
		return l, nil
	}
	security, secureAddress := cfg.security()
	slots := zkserver.NewSlots(s.serverConfig().Limits)
	// On a port that accepts both TLS and plaintext, a connection counts against the regular
	// connection limit only once the client has sent data.
	s.client = zkserver.NewListener(listen.Config{Address: cfg.Listen, Listen: open, Slots: slots, Logins: cfg.Logins, Open: !security.TLS.Unified}, s.serverConfig().Limits, observer, s.Server)
	var err error
	if secureAddress != "" {
		s.secure = zkserver.NewSecureListener(listen.Config{Address: secureAddress, Listen: open, Slots: slots, Logins: cfg.Logins}, s.serverConfig().Limits, observer, s.Server)
		err = binder.OpenEarly(s.secure)
	}
	if err == nil {
		err = binder.OpenEarly(s.client)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// Start creates the server and begins accepting connections. Call Stop even if Start fails.
func (s *Service) Start(deps Deps) error {
	s.spool, s.policy, s.users = deps.Spool, deps.Policy, deps.Accounts.Users
	secure, err := s.openTLS(deps)
	if err != nil {
		return err
	}
	if err := s.binder.OpenLate(s.client); err != nil {
		return err
	}
	server, err := zkserver.New(s.serverConfig(), zkserver.Deps{
		Ensemble: deps.Ensemble, Clock: deps.Clock, Observer: s.observer, Random: deps.Random, DirSizes: deps.DirSizes, OpenFiles: observe.OpenFiles,
		TLS: secure, Users: deps.Accounts.Users, Policy: deps.Policy,
	})
	if err != nil {
		return err
	}
	s.server = server
	s.client.Start()
	if s.secure != nil {
		s.secure.Start()
	}
	return nil
}

// Stop undoes Start: it closes the listeners and then the server. Call it before the ensemble
// closes.
func (s *Service) Stop() (err error) {
	if s.server != nil {
		err = s.client.Close()
		if s.secure != nil {
			err = errors.Join(err, s.secure.Close())
		}
		s.server.Close()
	}
	if s.stopReload != nil {
		s.stopReload()
	}
	return err
}

// Close undoes Listen. It may be called after Stop.
func (s *Service) Close() (err error) {
	if s.secure != nil {
		err = s.secure.Close()
	}
	return errors.Join(err, s.client.Close())
}

// Server returns the server, or nil before Start.
func (s *Service) Server() *zkserver.Server { return s.server }

// MoveTo moves the client port to a new address after a reconfiguration.
func (s *Service) MoveTo(address string) { s.client.MoveTo(address) }

// Addr returns the address of the client port, or nil while that port is closed.
func (s *Service) Addr() net.Addr { return address(s.client) }

// Port is Config.Port.
func (s *Service) Port() policy.Port { return s.cfg.Port() }

// SecureAddr returns the address of the TLS-only port, or nil if there is none or it is closed.
func (s *Service) SecureAddr() net.Addr { return address(s.secure) }

// ConnectionsMax returns the effective limit on client connections.
func (s *Service) ConnectionsMax() int { return s.serverConfig().Limits.ConnectionsMax }

// Port returns the kind of the plaintext client port. A zoo.cfg declares it, unless another setting
// has moved it.
func (c Config) Port() policy.Port {
	port := policy.Port{Protocol: policy.ZooKeeper}
	if c.File != nil && c.Listen == c.File.ClientAddress {
		port.Declared = policy.Plaintext
	}
	return port
}

// Requires reports whether the node's own settings require a login on both client ports, and
// whether they require a client certificate on the TLS-only port.
func (c Config) Requires() (login, certificate bool) {
	schemes := (&Service{cfg: c}).serverConfig().EnforceAuthSchemes
	security, _ := c.security()
	login = len(schemes) > 0 && !slices.ContainsFunc(schemes, func(s string) bool { return s != jute.SchemeSASL && s != jute.SchemeX509 })
	return login, security.TLS.Clients == tls.RequireAnyClientCert
}

// serverConfig builds the server's configuration from zoo.cfg or from cairn's defaults. The
// defaults enable all four-letter words, which the network rule restricts for other machines.
func (s *Service) serverConfig() zkserver.Config {
	c := &s.cfg
	cfg := zkserver.Config{
		Limits: c.Limits, LinearizableReads: c.LinearizableReads, SlowRequests: c.SlowRequests,
		Admin: zkadmin.Config{
			Version: zookeeperVersion + "-cairn", Built: c.Built, Words: []string{"*"}, ClientPort: port(s.Addr()), SecureClientPort: port(s.SecureAddr()),
			DataDir: c.DataDir, DataLogDir: c.DataDir, TickTime: 2 * time.Second,
			MaxClientConnections: c.Limits.ConnectionsPerAddressMax,
			MinSessionTimeout:    4 * time.Second, MaxSessionTimeout: 40 * time.Second,
			ServerID: int64(c.NodeID), CommandURL: "/commands", ListenBacklog: -1, Dumper: s.spool,
		},
	}
	if c.File != nil {
		zkconfig.ApplyToServer(&cfg, c.File, !c.Strict)
	} else {
		cfg.Unified = true
		if c.Login {
			cfg.EnforceAuthSchemes = []string{jute.SchemeSASL, jute.SchemeX509}
			// the other four-letter words would reveal znodes and clients without authentication
			cfg.Admin.Words = []string{"srvr", "ruok", "isro"}
		}
	}
	cfg.Declared = c.Port().Declared
	if c.Adjust != nil {
		c.Adjust(&cfg)
	}
	return cfg
}

func address(d *listen.Listener) net.Addr {
	if d == nil {
		return nil
	}
	return d.Address()
}

// port returns a listener's TCP port: -1 if the listener is closed, and 0 if it does not use TCP.
func port(a net.Addr) int {
	if a == nil {
		return -1
	}
	if t, ok := a.(*net.TCPAddr); ok {
		return t.Port
	}
	return 0
}
