// Package schemas is the schema registry's service. It wires the packages below it, and reports their
// findings and metrics. Backups need no part of it, because the schemas are in a topic. A restore
// only tells it to skip IDs (store/restored.go).
//
// With the registry enabled, one goroutine keeps the node's copy current. Without it, the service
// only reads the topic on request, because another registry may own it.
package schemas

import (
	"context"
	"sync"

	"cairn/engine/api"
	"cairn/engine/auth/policy"
	"cairn/engine/broker"
	"cairn/engine/control/listener"
	"cairn/engine/control/metastore"
	"cairn/engine/httpserver"
	"cairn/engine/kafka/catalog"
	"cairn/engine/servicekit/lookup"
	"cairn/engine/servicekit/offer"
	"cairn/engine/servicekit/service"
	"cairn/engine/services/schemas/registry"
	"cairn/engine/services/schemas/rest"
	"cairn/engine/services/schemas/schemaapi"
	"cairn/engine/services/schemas/schemakinds"
	"cairn/engine/services/schemas/store"
	"cairn/engine/services/schemas/subjects"
)

func isEnabled(cfg *service.Config, env *service.Env) bool {
	return cfg.SchemaRegistry != "" && env.Broker != nil
}

func newRegistry(cfg *service.Config, env *service.Env) *registry.Registry {
	tree := metastore.New(env.Ensemble)
	deps := store.Deps{Host: env.Host, Tree: tree, Sync: tree.Sync, Clock: env.Clock, Log: env.Observer.Log}
	deps.ClockSynchronised = env.Health.ClockSynchronised
	var permits func(*policy.Principal) (registry.Permits, error)
	if env.Broker == nil {
		err := subjects.Unavailable.Errorf("Schemas are unavailable, because Kafka is disabled on this node")
		deps.Catalog = func() *catalog.Snapshot { return &catalog.Snapshot{} }
		deps.Sync = func(context.Context) error { return err }
		permits = func(*policy.Principal) (registry.Permits, error) { return nil, err }
	} else {
		server := broker.ServerOf(env.Broker)
		deps.Catalog, deps.HighWatermark, permits = env.Broker.Catalog, server.HighWatermark, server.Permits
	}
	s := store.New(store.Config{NodeID: cfg.NodeID, Enabled: isEnabled(cfg, env), BytesMax: cfg.Limits.SchemaBytesMax()}, deps)
	parsersMax := int(min(1+cfg.Limits.Memory/(256<<20), 4))
	return registry.New(parsersMax, registry.Deps{Store: s, Catalog: deps.Catalog, Permits: permits})
}

// Entry returns the service.
func Entry() service.Entry {
	return service.Entry{Name: "schema registry", Open: Open, Offers: offer.Set{
		lookup.FromRecords(registry.Stored), service.AfterRecovery(store.AfterRecovery),
	}}
}

// Open implements service.Open.
func Open(cfg service.Config, env *service.Env) (service.Service, error) {
	r, enabled := newRegistry(&cfg, env), isEnabled(&cfg, env)
	s := service.Service{Routes: schemaapi.Routes(r, enabled), Kinds: schemakinds.Kinds(r, enabled), Offers: offer.Set{lookup.Registry(r), schemakinds.Planner(r, enabled)}}
	if !enabled {
		return s, nil
	}
	server := &rest.Server{Registry: r, API: env.API, Host: env.Host}
	s.Listeners = []listener.Spec{{
		Name: "schema-registry", Flag: "schema-registry-listen", Address: cfg.SchemaRegistry, Protocol: policy.HTTP,
		Sections: []httpserver.Section{{Path: "/", Router: server}},
	}}
	m := &monitor{registry: r, server: server, bytesMax: cfg.Limits.SchemaBytesMax(), protect: broker.ServerOf(env.Broker).ProtectRegistryTopic}
	m.protect(api.SchemasTopic)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	s.Metrics, s.Findings = m.writeMetrics, m.findings
	s.Start = func() { running.Go(func() { m.run(ctx, env.Ready) }) }
	s.Close = func() {
		cancel()
		running.Wait()
		r.Store.Close()
	}
	return s, nil
}
