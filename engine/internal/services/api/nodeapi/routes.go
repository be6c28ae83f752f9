// Package nodeapi has the routes of the HTTP API for the cluster, its nodes and its users. They call
// the same methods as the unversioned routes, and are authorized by role. The wire types are their
// own, so that the engine's types may change.
//
// Its only state is the history of metrics. It starts goroutines only to serve a request.
package nodeapi

import (
	"context"
	"errors"
	"net/http"

	"cairn/engine/access"
	"cairn/engine/ensemble"
	"cairn/engine/internal/control/metastore"
	"cairn/engine/internal/services/api"
	"cairn/engine/internal/services/history"
	"cairn/engine/internal/services/service"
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

// ProblemOf gives a status to the error of a change. As on the unversioned routes, an error that is not
// known to be temporary means that the cluster's state does not allow the change.
func ProblemOf(err error) error {
	if _, ok := errors.AsType[*api.Problem](err); ok || err == nil {
		return err
	}
	for _, temporary := range [...]error{
		context.DeadlineExceeded, context.Canceled, metastore.ErrTimeout, access.ErrAgain,
		ensemble.ErrNoQuorum, ensemble.ErrUncertain, ensemble.ErrFull, ensemble.ErrClosed, ensemble.ErrFailed, ensemble.ErrNotLeader,
	} {
		if errors.Is(err, temporary) {
			return api.WithStatus(http.StatusServiceUnavailable, err)
		}
	}
	switch {
	case errors.Is(err, access.ErrUnknown):
		return api.Errorf(http.StatusNotFound, "user_not_found", "%v", err)
	case errors.Is(err, access.ErrExists):
		return api.Errorf(http.StatusConflict, "user_exists", "%v", err)
	}
	return api.WithStatus(http.StatusConflict, err)
}
