// Package services assembles the features that are clients of Kafka and ZooKeeper inside the node:
// the service host, and the HTTP API on top of it.
//
// It only wires, and starts no goroutine.
package services

import (
	"time"

	"cairn/engine/broker"
	"cairn/engine/console"
	"cairn/engine/internal/accounts"
	"cairn/engine/internal/services/api"
	"cairn/engine/internal/services/api/kafkaapi"
	"cairn/engine/internal/services/host"
	"cairn/engine/internal/transport"
	"cairn/engine/internal/zkservice"
	"cairn/engine/limits"
	"cairn/platform/clock"
	"cairn/platform/observe"
)

// Config configures the services.
type Config struct {
	NodeID             int32
	ClusterID, Version string
	Limits             limits.Limits
}

// Deps are the components of the node that the services use.
type Deps struct {
	Clock     clock.Clock
	Observer  *observe.Observer
	Accounts  *accounts.Accounts
	Broker    *broker.Broker     // nil if Kafka is disabled
	ZooKeeper *zkservice.Service // nil if ZooKeeper is disabled
	Pipes     *transport.Pipes   // nil on a standalone node
}

// Services are the running services of one node.
type Services struct {
	host *host.Host
	api  *api.API
}

// Open creates the services, and begins to serve the connections that other nodes forward.
func Open(cfg Config, deps Deps) *Services {
	servers := host.Deps{Users: deps.Accounts.Users}
	if deps.Broker != nil {
		servers.Kafka = broker.ServerOf(deps.Broker)
	}
	if deps.ZooKeeper != nil {
		servers.ZooKeeper = deps.ZooKeeper
	}
	if deps.Pipes != nil {
		servers.Dial = deps.Pipes.Dial
	}
	s := &Services{host: host.New(host.Config{NodeID: cfg.NodeID, Limits: limits.ServicesOf(cfg.Limits)}, servers)}
	if deps.Pipes != nil {
		deps.Pipes.Serve(s.host.ServeForwarded)
	}
	routes := func(t *api.Table) {
		kafkaapi.Routes(t, &cfg.Limits)
	}
	s.api = api.New(api.Config{NodeID: cfg.NodeID, ClusterID: cfg.ClusterID, Routes: routes}, api.Deps{
		Host: s.host, Users: deps.Accounts.Users, Log: deps.Observer.Log, Now: func() time.Duration { return deps.Clock.Now().Mono },
	})
	return s
}

// Section returns the services' HTTP route.
func (s *Services) Section() console.Section { return s.api.Section() }

// Close ends the requests and streams in progress.
func (s *Services) Close() error {
	s.host.Close()
	return nil
}
