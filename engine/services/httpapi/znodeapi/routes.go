// Package znodeapi has the routes of the HTTP API for znodes. Its handlers are ZooKeeper clients with
// the caller's rights. A znode's path is a query parameter, because proxies normalize URL paths.
//
// The package starts no goroutine, and must not read the tree in any other way, except for the type
// of a znode that the caller has read.
package znodeapi

import (
	"context"
	"net/http"
	"time"

	"cairn/engine/base/feature"
	"cairn/engine/base/limits"
	"cairn/engine/servicekit/route"
	"cairn/engine/servicekit/service"
)

// bulkTimeout limits an import and a recursive delete.
const bulkTimeout = 10 * time.Minute

// Config holds the limits of the routes.
type Config struct {
	// FrameBytesMax is ZooKeeper's limit on a request (jute.maxbuffer).
	FrameBytesMax  int
	ImportBytesMax int64
	Features       ZnodeFeatures
}

// Open implements service.Open.
func Open(cfg service.Config, env *service.Env) (service.Service, error) {
	c := Config{FrameBytesMax: env.ZooKeeperFrameBytesMax(), ImportBytesMax: limits.ServicesOf(cfg.Limits).ImportBytesMax}
	c.Features.TTL = env.Ensemble.AllowsTTL()
	w := writes{canExpect: func() bool { return env.Require(feature.ExpectedCzxid, feature.AllNodes) == nil }}
	return service.Service{Routes: func(t *route.Table) { addRoutes(t, c, w, exporter{env.Ensemble}) }}, nil
}

func addRoutes(t *route.Table, cfg Config, w writes, e exporter) {
	newRoute := func(id, method, path, summary string) route.Route {
		return route.Route{ID: id, Method: method, Path: "/znodes" + path, Summary: summary, Tag: "Znodes", Access: route.ZooKeeper}
	}
	valueBytesMax := 2*int64(cfg.FrameBytesMax) + 64<<10 // base64 and escapes enlarge a value

	route.Handle(t, newRoute("getZnode", http.MethodGet, "", "Read a znode"), get)
	r := newRoute("createZnode", http.MethodPost, "", "Create a znode")
	r.Status, r.BodyBytesMax = http.StatusCreated, valueBytesMax
	route.Handle(t, r, create)
	r = newRoute("setZnode", http.MethodPut, "", "Replace a znode's data, if its version is as expected")
	r.BodyBytesMax = valueBytesMax
	route.Handle(t, r, w.set)
	r = newRoute("deleteZnode", http.MethodDelete, "", "Delete a znode or a subtree")
	r.Timeout, r.Description = bulkTimeout, "A recursive delete is not atomic. It deletes children before their parents, and stops at the first error."
	route.Handle(t, r, w.remove)

	r = newRoute("getZnodeFeatures", http.MethodGet, "/features", "Tell whether TTL znodes are enabled")
	r.Access = route.Users
	route.Handle(t, r, func(context.Context, *struct{}) (ZnodeFeatures, error) { return cfg.Features, nil })
	route.Handle(t, newRoute("listZnodeChildren", http.MethodGet, "/children", "List a znode's children"), listChildren)
	route.Handle(t, newRoute("getZnodeACL", http.MethodGet, "/acl", "Read a znode's ACL"), getACL)
	route.Handle(t, newRoute("setZnodeACL", http.MethodPut, "/acl", "Replace a znode's ACL, if its version is as expected"), w.setACL)
	r = newRoute("searchZnodes", http.MethodGet, "/search", "Search the names and data in a subtree")
	r.Description = "One request does a bounded amount of work. Continue with the parameter after while the response has next."
	route.Handle(t, r, search)
	r = newRoute("watchZnode", http.MethodGet, "/watch", "Stream the changes of a znode or a subtree")
	r.Description = "The watch is in place once the response's headers have arrived. The znode need not exist."
	route.HandleStream(t, r, watch)

	r = newRoute("exportZnodes", http.MethodGet, "/export", "Export a subtree as JSON Lines")
	r.Description = "Ephemeral znodes are left out, and so are /zookeeper and /cairn in an export of the root. The export is not a snapshot."
	r.File = "znodes.jsonl"
	route.HandleStream(t, r, e.serve)
	r = newRoute("importZnodes", http.MethodPost, "/import", "Import an exported subtree")
	r.Description = "The whole file is checked before anything is written. The writes are not atomic. Existing znodes keep their types."
	r.Timeout, r.BodyBytesMax, r.Consumes = bulkTimeout, cfg.ImportBytesMax, []string{route.LinesType, "application/octet-stream"}
	route.Handle(t, r, (&importer{busy: make(chan struct{}, 1), features: cfg.Features}).serve)
}
