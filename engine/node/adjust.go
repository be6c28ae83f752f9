package node

import (
	"cairn/engine/broker"
	"cairn/engine/broker/replica"
	"cairn/engine/broker/scrub"
	"cairn/engine/control/doctor"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/zkserver"
	"cairn/engine/kafka/catalog"
	"cairn/engine/servicekit/service"
	"cairn/engine/storage/damage"
	"cairn/platform/vfs"
)

// Adjust lets a simulation change the configurations that a node builds for its components. A nil
// function changes nothing.
type Adjust struct {
	Ensemble  func(*ensemble.Config)
	ZooKeeper func(*zkserver.Config)
	Broker    broker.Adjust
	// Connect is the hook of the connectors' service. It is added to service.Env.Offers.
	Connect any
	// Services are opened after the built-in services.
	Services []service.Entry
	// Without names built-in services that are not opened.
	Without []string
}

// helper is satisfied by testing.TB. Config.With and Node.Components take a helper as an argument,
// so that only tests can call them.
type helper interface{ Helper() }

// With returns a copy of the configuration that applies a simulation's adjustments.
func (c Config) With(t helper, a Adjust) Config {
	t.Helper()
	c.adjust = a
	return c
}

// Components exposes a node's components to a simulation.
type Components struct {
	Ensemble *ensemble.Ensemble
	// VerifyOwnFiles checks the files outside the Kafka log directories for corruption.
	VerifyOwnFiles func(done func(damage.Result))
	Scrubber       *scrub.Scrubber
	// Diagnose returns the findings of `cairn doctor`. It waits for the other nodes.
	Diagnose func() []doctor.Finding
	// BeginIO registers an operation in a directory, which is unfinished until end is called.
	BeginIO func(dir string) (end func())
	// Catalog returns the broker's current metadata, and Replicas calls its argument with each open
	// replica. Both are nil if Kafka is disabled.
	Catalog  func() *catalog.Snapshot
	Replicas func(func(*replica.Replica))
}

// Components returns the node's components.
func (n *Node) Components(t helper) Components {
	t.Helper()
	r := Components{Ensemble: n.ensemble, VerifyOwnFiles: n.verifyOwnFiles, Scrubber: n.scrub}
	r.BeginIO = func(dir string) func() { return vfs.Begin(n.deps.FS, dir).End }
	r.Diagnose = func() []doctor.Finding { return n.health.Diagnose(n.health.Facts()) }
	if n.broker != nil {
		r.Catalog, r.Replicas = n.broker.Catalog, n.broker.Components(t).Topics.All
	}
	return r
}
