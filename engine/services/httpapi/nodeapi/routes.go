// Package nodeapi has the routes of the HTTP API for the cluster, its nodes and its users. They
// are authorized by role. The wire types are their own, so that the engine's types may change.
//
// Its only state is the history of metrics and of problems. It starts goroutines only to serve a
// request.
package nodeapi

import (
	"cairn/engine/servicekit/route"
	"cairn/engine/servicekit/service"
	"cairn/engine/services/httpapi/nodeapi/history"
	"cairn/engine/services/httpapi/nodeapi/resolved"
)

// routes holds what the handlers share.
type routes struct {
	*service.Env
	id       int32
	version  string
	history  *history.History
	problems *resolved.Recorder
}

// Open implements service.Open.
func Open(cfg service.Config, env *service.Env) (service.Service, error) {
	problems := resolved.Open(cfg.Data, resolved.Deps{Clock: env.Clock, FS: env.FS, Log: env.Observer.Log, Refresh: env.Diagnoses.Refresh})
	env.Health.Watch(problems.Observe)
	n := &routes{env, cfg.NodeID, cfg.Version, history.OfNode(cfg, env), problems}
	n.handleQueries()
	return service.Service{Routes: n.add, Start: problems.Start, Close: n.close}, nil
}

func (n *routes) close() {
	n.history.Close()
	n.problems.Close()
}

func (n *routes) add(t *route.Table) {
	n.addStatusRoutes(t)
	n.addMachineRoutes(t)
	AddApplianceRoutes(t, n.Appliance, n.Clock)
	n.addClientRoutes(t)
	n.addMemberRoutes(t)
	n.addRecoveryRoutes(t)
	n.addRebalanceRoutes(t)
	n.addTrimRoutes(t)
	n.addUserRoutes(t)
}
