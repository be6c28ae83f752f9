// Package services assembles the features that are clients of Kafka and ZooKeeper inside the node:
// the service host, the connector runtime, and the HTTP API on top of them.
//
// It only wires, and starts no goroutine.
package services

import (
	"slices"
	"time"

	"cairn/engine/broker"
	"cairn/engine/console"
	"cairn/engine/internal/control/transport"
	"cairn/engine/internal/control/zkservice"
	"cairn/engine/internal/services/api"
	"cairn/engine/internal/services/api/auditapi"
	"cairn/engine/internal/services/api/kafkaapi"
	"cairn/engine/internal/services/api/nodeapi"
	"cairn/engine/internal/services/api/znodeapi"
	"cairn/engine/internal/services/connect/wiring"
	"cairn/engine/internal/services/history"
	"cairn/engine/internal/services/host"
	"cairn/engine/internal/services/lag"
	"cairn/engine/internal/services/ui"
	"cairn/engine/limits"
	"cairn/platform/observe"
)

// Config configures the services.
type Config struct {
	NodeID int32
	// ClusterID is the ID that this node proposes for a new cluster. Each node has another one.
	ClusterID string
	Version   string
	Limits    limits.Limits
	// History records the node's main metrics every minute, and the lag of consumer groups.
	History bool
	Connect wiring.Config
	// HTTPData is the setting http-data. NewDirectory is datadir.Identity.HTTPData.
	HTTPData     string
	NewDirectory bool
}

// Deps are the components of the node that the services use.
type Deps struct {
	// Node has the components that the API manages. Open sets its other fields.
	nodeapi.Node
	Observer  *observe.Observer
	ZooKeeper *zkservice.Service // nil if ZooKeeper is disabled
	Pipes     *transport.Pipes   // nil on a standalone node
	Ready     <-chan struct{}    // closed when the node has started
	Sections  []console.Section  // the routes that the program adds, such as those of the image
	Routes    func(*api.Table)   // adds the API routes of components that the services do not use
}

// Services are the running services of one node.
type Services struct {
	host    *host.Host
	history *history.History
	lag     *lag.Recorder
	audit   *auditapi.Service
	api     *api.API
	connect *wiring.Runtime

	sections []console.Section
}

// Open creates the services, and begins to serve the connections that other nodes forward.
func Open(cfg Config, deps Deps) *Services {
	hostConfig := host.Config{NodeID: cfg.NodeID, Limits: limits.ServicesOf(cfg.Limits)}
	if deps.ZooKeeper != nil {
		hostConfig.ZooKeeperFrameBytesMax = deps.ZooKeeper.FrameBytesMax()
	}
	s := &Services{host: openHost(hostConfig, &deps), history: openHistory(&cfg, &deps)}
	s.lag = openLag(&cfg, &deps, s.host)
	n := &deps.Node
	n.ID, n.Version, n.ZooKeeper, n.History = cfg.NodeID, cfg.Version, deps.ZooKeeper != nil, s.history
	n.Appliance = applianceOf(deps.Sections)
	n.Connect(s.host)
	s.connect = wiring.Open(cfg.Connect, wiring.Deps{Node: n, Host: s.host, Limits: cfg.Limits, Log: deps.Observer.Log, Pipes: deps.Pipes, Ready: deps.Ready})
	s.audit = auditapi.Open(n, s.host, deps.Observer.Log, deps.Ready)
	routes := func(t *api.Table) {
		kafkaapi.Routes(t, &cfg.Limits, s.lag)
		s.audit.Routes(t)
		znodeapi.Routes(t, znodeapi.Config{FrameBytesMax: hostConfig.ZooKeeperFrameBytesMax, ImportBytesMax: hostConfig.Limits.ImportBytesMax})
		nodeapi.Routes(t, n)
		deps.Routes(t)
		wiring.Routes(t, s.connect)
	}
	s.api = api.New(api.Config{
		NodeID: cfg.NodeID, ClusterID: cfg.ClusterID, Appliance: n.Appliance != nil, DataForAll: dataForAll(&cfg, &deps),
		Routes: routes,
	}, api.Deps{
		Host: s.host, Users: deps.Accounts.Users, Log: deps.Observer.Log, Now: func() time.Duration { return deps.Clock.Now().Mono },
	})
	s.sections = slices.Concat(ui.Sections(), []console.Section{s.api.Section()}, wiring.Sections(n, s.api, s.connect))
	return s
}

func openHost(cfg host.Config, deps *Deps) *host.Host {
	servers := host.Deps{Users: deps.Accounts.Users}
	if deps.Broker != nil {
		servers.Kafka = broker.ServerOf(deps.Broker)
	}
	if deps.ZooKeeper != nil {
		servers.ZooKeeper = deps.ZooKeeper
	}
	if deps.Pipes == nil {
		return host.New(cfg, servers)
	}
	servers.Dial = deps.Pipes.Dial
	h := host.New(cfg, servers)
	deps.Pipes.Serve(h.ServeForwarded)
	return h
}

func openHistory(cfg *Config, deps *Deps) *history.History {
	sources := history.Deps{Clock: deps.Clock, Metrics: deps.Observer.Metrics, Machine: deps.Machine}
	if b, id := deps.Broker, cfg.NodeID; b != nil {
		sources.Kafka = func() (k history.Kafka) {
			k.ReceivedBytes, k.ReceivedRecords, k.SentBytes = broker.Traffic(b)
			partitions := b.Catalog().Health(id)
			k.Offline, k.UnderReplicated = partitions.OfflinePartitions, partitions.UnderReplicated
			return k
		}
	}
	h := history.New(sources)
	if cfg.History {
		h.Start()
	}
	return h
}

// Sections returns the services' HTTP routes.
func (s *Services) Sections() []console.Section { return s.sections }

// Close ends the requests and streams in progress, stops the connectors, and stops recording metrics.
func (s *Services) Close() error {
	s.host.Close()
	s.connect.Close()
	s.audit.Close()
	s.history.Close()
	s.lag.Close()
	return nil
}
