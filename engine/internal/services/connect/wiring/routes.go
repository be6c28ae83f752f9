package wiring

import (
	"cairn/engine/console"
	"cairn/engine/internal/services/api"
	"cairn/engine/internal/services/api/connectapi"
	"cairn/engine/internal/services/api/connectrest"
	"cairn/engine/internal/services/api/nodeapi"
	"cairn/engine/internal/services/api/transformapi"
)

// Routes adds the routes of connectors and transforms to the HTTP API.
func Routes(t *api.Table, r *Runtime) {
	connectapi.Routes(t, r.Runtime)
	transformapi.Routes(t, r.Runtime, r.transforms)
}

// Sections returns the routes of Kafka Connect's REST API.
func Sections(n *nodeapi.Node, a *api.API, r *Runtime) []console.Section {
	return connectrest.Sections(connectrest.Config{NodeID: n.ID, ClusterID: n.KafkaClusterID, Version: n.Version}, a, r.Runtime)
}
