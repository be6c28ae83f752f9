// Package nodeapi has the routes of the HTTP API for the cluster, its nodes and its users. They call
// the same methods as the unversioned routes, and are authorized by role. The wire types are their
// own, so that the engine's types may change.
//
// Its only state is the history of metrics. It starts goroutines only to serve a request.
package nodeapi

import (
	"cairn/engine/internal/servicekit/api"
	"cairn/engine/internal/servicekit/service"
	"cairn/engine/internal/services/nodeapi/history"
)

// routes holds what the handlers share.
type routes struct {
	*service.Env
	id      int32
	version string
	history *history.History
}

// Open implements service.Open.
func Open(cfg service.Config, env *service.Env) (service.Service, error) {
	n := &routes{env, cfg.NodeID, cfg.Version, history.OfNode(cfg, env)}
	n.answerQueries()
	return service.Service{Routes: n.add, Close: n.history.Close}, nil
}

func (n *routes) add(t *api.Table) {
	n.addStatusRoutes(t)
	n.addMachineRoutes(t)
	n.addApplianceRoutes(t)
	n.addClientRoutes(t)
	n.addMemberRoutes(t)
	n.addRebalanceRoutes(t)
	n.addTrimRoutes(t)
	n.addUserRoutes(t)
}
