package services_test

import (
	"testing"

	"cairn/engine/node"
	"cairn/platform/appliance/status"
)

func TestOnlyThePreviousReleaseHasAnUndocumentedRoute(t *testing.T) {
	t.Parallel()
	h := newCluster(t, clusterOptions{Configure: func(_ int, _ *node.Config, deps *node.Deps) {
		deps.Appliance = &status.Operations{Status: func() status.Status { return status.Status{Version: "v7", Kept: true} }}
	}}).owner()
	var got status.Status
	h.released("GET", "/machine", nil).want(200).into(&got)
	if got.Version != "v7" || !got.Kept {
		t.Errorf("got %+v", got)
	}
	for _, path := range []string{"/users", "/cluster/secret", "/security/disable", "/scrub/start", "/rebalance/pause", "/backup", "/machine/off"} {
		h.released("POST", path, "{}").want(404)
	}
}
