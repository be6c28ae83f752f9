package kinds

import (
	"context"
	"errors"
	"net/http"
	"sync"

	"cairn/engine/auth/policy"
	"cairn/engine/broker"
	"cairn/engine/servicekit/route"
	"cairn/engine/servicekit/service"
)

// Access tells how one node restricts Kafka clients.
type Access struct {
	NodeID int32
	Env    *service.Env
}

// Authorize refuses a caller whom Kafka or http-data would restrict, because the kinds work with full
// access. In a cluster without users, the routes for admins accept any local client.
func (a Access) Authorize(ctx context.Context) error {
	if !route.LacksAdminRole(ctx) || a.Env.Broker == nil {
		return nil
	}
	if err := a.Env.API.CheckDataForAll(ctx); err != nil {
		return err
	}
	err := broker.ServerOf(a.Env.Broker).Admits(&route.CallerOf(ctx).Principal)
	if errors.Is(err, policy.ErrNoListener) || err == nil && a.Security(ctx)().ACLs == policy.Required {
		return route.Errorf(http.StatusForbidden, "forbidden", "this cluster restricts anonymous Kafka clients, so a site file requires an admin: "+
			"log in as a user with the role admin, or use the Unix socket by setting CAIRN_DATA to the node's data directory")
	}
	if err != nil {
		return route.WithStatus(http.StatusServiceUnavailable, err)
	}
	return nil
}

// Security returns the value of resource.Run.Security. Only its first call asks the cluster.
func (a Access) Security(ctx context.Context) func() policy.Node {
	return sync.OnceValue(func() policy.Node {
		for _, n := range a.Env.Security.Status(ctx).Nodes {
			if n.ID == uint64(a.NodeID) {
				return n.Node
			}
		}
		return policy.Node{ACLs: policy.Required}
	})
}
