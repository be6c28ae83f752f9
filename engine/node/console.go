package node

import (
	"slices"
	"time"

	"cairn/engine/access"
	"cairn/engine/console"
	"cairn/engine/internal/control/admin"
	"cairn/engine/internal/control/backup"
	"cairn/engine/internal/control/local"
	"cairn/engine/internal/services"
	"cairn/engine/internal/services/api/adminapi"
	"cairn/engine/internal/services/api/nodeapi"
	"cairn/platform/discovery"
	"cairn/platform/door"
)

// sections lists the HTTP routes of all components, in the order of the index page.
func (n *Node) sections(backups *backup.Service) []console.Section {
	all := []console.Section{n.health.MetricsSection(), n.endpoints.Section()}
	all = append(all, n.health.Sections()...)
	all = append(all, admin.Cluster(n.cluster, n.ensemble, n.health.Conditions)...)
	if n.broker != nil {
		all = append(all, admin.Rebalance(n.broker)...)
	}
	all = append(all, admin.Scrub(n.scrub)...)
	all = slices.Concat(all, n.accounts.Sections(), admin.Security(n.security), backups.Sections())
	all = append(all, console.Profiles())
	all = append(all, n.deps.Sections...)
	if n.zookeeper != nil {
		all = append(all, admin.ZooKeeper(n.zookeeper.Server().Admin(), n.spool.UploadBytesMax())...)
	}
	return all
}

// openConsole opens the Unix socket and the HTTP port.
func (n *Node) openConsole() error {
	backups := n.backups()
	cfg := services.Config{NodeID: n.id.Number, ClusterID: n.id.Cluster, Version: n.cfg.Version, Limits: n.cfg.Limits, History: n.cfg.HTTP != ""}
	cfg.HTTPData, cfg.NewDirectory = n.cfg.HTTPData, n.id.HTTPData
	cfg.Connect.Files, cfg.Connect.Path, cfg.Connect.Hook = n.cfg.Connectors, n.cfg.ConnectorFile, n.cfg.adjust.Connect
	cfg.Connect.Machine, cfg.Connect.FS, cfg.Connect.Data = n.deps.Host, n.deps.FS, n.cfg.Data
	all := services.Open(cfg, services.Deps{
		Routes:   adminapi.Node{Clock: n.deps.Clock, Security: n.security, Scrubber: n.scrub, Backups: backups}.Routes,
		Observer: n.deps.Observer, ZooKeeper: n.zookeeper, Pipes: n.pipes, Ready: n.ready, Sections: n.deps.Sections, Node: nodeapi.Node{
			Clock: n.deps.Clock, Accounts: n.accounts, Cluster: n.cluster, Ensemble: n.ensemble, Health: n.health,
			Machine: n.host.Sample, Broker: n.broker, Endpoints: n.endpoints,
		},
	})
	defer n.onClose("services", all.Close) // they close first, so that no stream holds up the HTTP servers
	sections := append(n.sections(backups), all.Sections()...)
	n.openSocket(sections)
	if n.cfg.HTTP == "" {
		return nil
	}
	c, err := n.serveHTTP(n.cfg.HTTP, sections)
	if err != nil && n.cfg.MayLack(n.cfg.HTTP) {
		n.deps.Observer.Log.Warn("cannot open the HTTP port; continuing without the AdminServer, health checks and metrics", "address", n.cfg.HTTP, "error", err)
		return nil
	}
	if err != nil {
		return &ListenError{"http-listen", n.cfg.HTTP, err}
	}
	n.console.Store(c)
	return nil
}

// openSocket serves the Unix socket, and the Kafka connections that other nodes forward from their
// own Unix sockets. The node continues if the socket cannot be opened.
func (n *Node) openSocket(sections []console.Section) {
	deps := local.Deps{Listen: n.deps.Socket, Log: n.deps.Observer.Log, RequiresLogin: n.requiresLogin}
	if n.zookeeper != nil {
		deps.ServeZooKeeper = n.zookeeper.Server().ServeLocal
	}
	if n.broker != nil {
		deps.ServeKafka = n.broker.ServeLocal
		if n.link != nil {
			deps.DialKafka = n.raft.DialKafka
			n.raft.ServeKafka(n.broker.ServeLocal)
		}
	}
	if n.deps.Socket == nil {
		return
	}
	s, err := local.Open(local.Config{NodeID: n.id.Number, Sections: sections}, deps)
	if err != nil {
		n.deps.Observer.Log.Warn("cannot open the Unix socket; local commands will use the TCP ports, which may require a login", "error", err)
		return
	}
	n.onClose("unix socket", s.Close)
}

// requiresLogin reports whether any client port requires a login.
func (n *Node) requiresLogin() bool {
	c := &n.cfg
	return n.accounts.Users.Any() || n.policy.Get().Active() || c.HTTPLogin || c.Kafka != nil && c.Kafka.Secure || c.ZooKeeper != nil && c.ZooKeeper.Login
}

// openPrometheus serves /metrics on the port of zoo.cfg's Prometheus provider, unless the HTTP port
// has the same address.
func (n *Node) openPrometheus() error {
	f := n.cfg.zooCfg()
	if f == nil || f.MetricsAddress == "" || f.MetricsAddress == n.cfg.HTTP {
		return nil
	}
	if _, err := n.serveHTTP(f.MetricsAddress, []console.Section{n.health.MetricsSection()}); err != nil {
		n.deps.Observer.Log.Warn("cannot serve metrics on metricsProvider.httpPort", "address", f.MetricsAddress, "error", err)
	}
	return nil
}

// serveHTTP opens an HTTP listener with the given routes.
func (n *Node) serveHTTP(address string, sections []console.Section) (*console.Console, error) {
	cfg := console.Config{
		Door: door.Config{Address: address, Listen: n.deps.Listen, Logins: n.logins, Log: n.deps.Observer.Log}, Sections: sections,
		HostNames: n.hostNames,
	}
	if n.accounts != nil { // nil during the bootstrap phase
		n.accounts.EnableTLS(&cfg)
		cfg.Closed, cfg.LoginRequired = n.cfg.HTTPLogin, func() bool { return n.policy.Get().Active() }
		cfg.Refused = n.deps.Observer.Metrics.Counter("cairn_http_logins_refused_total").Inc
		cfg.Passwords = access.NewPasswords(n.accounts.Users, func() time.Duration { return n.deps.Clock.Now().Mono })
	}
	c, err := console.Open(cfg)
	if err == nil {
		n.onClose("http server on "+address, c.Close)
	}
	return c, err
}

// hostNames returns the names by which browsers may reach the HTTP listeners.
func (n *Node) hostNames() []string {
	names := append(discovery.OwnNames(), n.cfg.HTTPHosts...)
	if k := n.cfg.Kafka; k != nil && k.AdvertisedHost != "" {
		names = append(names, k.AdvertisedHost)
	}
	return names
}
