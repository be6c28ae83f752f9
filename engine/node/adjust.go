package node

import (
	"cairn/engine/broker"
	"cairn/engine/broker/catalog"
	"cairn/engine/broker/replica"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/zkserver"
	"cairn/engine/internal/damage"
	"cairn/engine/internal/scrub"
)

// Adjust is what a simulation changes of the configurations that a box makes for its rooms; a nil
// function changes nothing.
type Adjust struct {
	Ensemble  func(*ensemble.Config)
	ZooKeeper func(*zkserver.Config)
	Broker    broker.Adjust
}

// helper is a test. Who has none can neither change a box's rooms nor look into them.
type helper interface{ Helper() }

// With returns the configuration with the simulation's changes.
func (c Config) With(t helper, a Adjust) Config {
	t.Helper()
	c.adjust = a
	return c
}

// Rooms are a box's rooms, for a simulation to look into.
type Rooms struct {
	Ensemble *ensemble.Ensemble
	// VerifyOwnFiles scrubs the files that are not below a Kafka log directory.
	VerifyOwnFiles func(done func(damage.Result))
	Scrubber       *scrub.Scrubber
	// Catalog is what the box knows of the broker's facts, and Replicas calls its argument with
	// each partition that is open; nil without a broker.
	Catalog  func() *catalog.Snapshot
	Replicas func(func(*replica.Replica))
}

// Rooms shows them.
func (n *Node) Rooms(t helper) Rooms {
	t.Helper()
	r := Rooms{Ensemble: n.ensemble, VerifyOwnFiles: n.verifyOwnFiles, Scrubber: n.scrub}
	if n.broker != nil {
		r.Catalog, r.Replicas = n.broker.Catalog, n.broker.Rooms(t).Topics.All
	}
	return r
}
