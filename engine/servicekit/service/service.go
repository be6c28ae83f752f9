// Package service defines the contract between a node and a feature that runs on top of Kafka and
// ZooKeeper. The feature gets a Config and an Env, and returns a Service. Package services has the
// list of features, and connects each Service to the node.
//
// The package has no state and starts no goroutine. It must not import any service.
package service

import (
	"context"
	"io"

	"cairn/engine/control/backup/ownstate"
	"cairn/engine/control/doctor"
	"cairn/engine/control/listener"
	"cairn/engine/httpserver"
	"cairn/engine/servicekit/offer"
	"cairn/engine/servicekit/resource"
	"cairn/engine/servicekit/route"
)

// Entry is a service in the list.
type Entry struct {
	Name string
	Open Open
	// Offers exist before any service opens, and also in commands that run no node.
	Offers offer.Set
}

// Open opens a service. It runs before the node is ready, possibly without a quorum, and must not
// wait for the cluster. An error keeps the node from starting; Open must then have released what
// it has opened.
type Open func(Config, *Env) (Service, error)

// Service is what a feature adds to a node. Every field is optional. The functions other than Close
// may be called concurrently, and also during and after Close.
type Service struct {
	// Routes adds routes to /api/v1. It is called once, on the API's first request.
	Routes func(*route.Table)
	// Sections are routes outside /api/v1, for web pages and the APIs of other products.
	Sections []httpserver.Section
	// Listeners are opened after all services, and closed before them. They obey the security
	// policy, and appear in /listeners, `cairn security status` and `cairn doctor`.
	Listeners []listener.Spec
	// Metrics writes to /metrics, in the Prometheus text format.
	Metrics func(io.Writer)
	// Findings reports to `cairn doctor`. An empty subject means this node.
	Findings func() []doctor.Finding
	// Backup is the service's state in the tree, usually a table.Table. Any node can back up the
	// cluster, so set it even where the service is disabled.
	Backup ownstate.Part
	// Kinds are the service's tables in the site file.
	Kinds []*resource.Kind
	// Offers are added to Env.Offers.
	Offers offer.Set
	// Registration is the path of the ephemeral znode through which this node gets work. The node
	// deletes it when a disk stalls, so that other nodes take over.
	Registration string
	// Start is called once all services are open, for work that must also run on a node that never
	// becomes ready. It must not block.
	Start func()
	// Drain finishes the work that needs other services, and returns at the latest when ctx ends. It
	// is called before any Close, and after the Drain of the services that follow in the list.
	Drain func(ctx context.Context)
	// Close stops the service. By then the leases of Env.Host have ended, and the services after it
	// in the list are closed. The broker and the ensemble still run.
	Close func()
}
