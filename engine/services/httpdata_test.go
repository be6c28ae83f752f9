package services_test

import (
	"testing"

	"cairn/engine/ensemble"
	"cairn/engine/node"
)

// The nodes have new data directories, like a node that is added or whose disk is replaced.
func TestANewDirectoryInheritsTheClustersDefaultForHTTPData(t *testing.T) {
	skipIfShort(t)
	c := newCluster(t, clusterOptions{Nodes: 3, Configure: func(id int, cfg *node.Config, _ *node.Deps) {
		*cfg = cfg.With(t, node.Adjust{Ensemble: func(e *ensemble.Config) { e.Origin.HTTPData = false }}) // as 1fd5b15 bootstraps
		if id == 3 {
			cfg.HTTPData = "all"
		}
	}})
	for _, path := range []string{"/topics", "/znodes?path=/"} {
		c.anonymous().on(1).do("GET", path, nil).wantError(403, "http_data_disabled")
		c.anonymous().on(2).do("GET", path, nil).wantError(403, "http_data_disabled")
		c.anonymous().on(3).do("GET", path, nil).want(200)
	}
}

func TestSiteFileObeysHTTPData(t *testing.T) {
	t.Parallel()
	c := newCluster(t, clusterOptions{Configure: func(_ int, cfg *node.Config, _ *node.Deps) { cfg.HTTPData = "admins" }})
	request := []byte(`{"dry_run":true}`)
	c.anonymous().do("GET", "/site-file", nil).wantError(403, "http_data_disabled")
	c.anonymous().do("POST", "/site-file", request).wantError(403, "http_data_disabled")
	c.owner().do("POST", "/site-file", request).want(200)
	openCluster(t).anonymous().do("POST", "/site-file", request).want(200)
}
