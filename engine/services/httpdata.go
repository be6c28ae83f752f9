package services

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"cairn/engine/control/metastore"
	"cairn/engine/servicekit/service"
)

// identityWaitMax is how long a request waits for the identity of an ensemble that has just started.
const identityWaitMax = 5 * time.Second

var errNoIdentity = errors.New("this node has not read the cluster's default for http-data yet, possibly because the cluster has no quorum; retry later")

// dataForAll returns the function that applies the setting http-data. Its default is "all" only if
// neither the data directory nor the cluster comes from a release whose HTTP port served no data. So
// a node that is added to an upgraded cluster, or whose disk is replaced, exposes no data either.
func dataForAll(cfg *service.Config, env *service.Env) func(context.Context) (bool, error) {
	if standalone := env.Pipes == nil; cfg.HTTPData != "" || !cfg.NewDirectory || standalone {
		open := cfg.HTTPData == "all" || cfg.HTTPData == "" && cfg.NewDirectory
		return func(context.Context) (bool, error) { return open, nil }
	}
	var inherited atomic.Pointer[bool] // a cluster's default never changes
	return func(ctx context.Context) (bool, error) {
		if open := inherited.Load(); open != nil {
			return *open, nil
		}
		ctx, cancel := context.WithTimeoutCause(ctx, identityWaitMax, errNoIdentity)
		defer cancel()
		identity, err := metastore.New(env.Ensemble).AwaitIdentity(ctx)
		if err != nil {
			return false, err
		}
		inherited.Store(&identity.HTTPData)
		return identity.HTTPData, nil
	}
}
