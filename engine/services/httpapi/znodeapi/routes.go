// Package znodeapi has the routes of the HTTP API for znodes. Its handlers are ZooKeeper clients with
// the caller's rights. A znode's path is a query parameter, because proxies normalize URL paths.
//
// The package starts no goroutine, and must not read the tree in any other way.
package znodeapi

import (
	"net/http"
	"time"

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
}

// Open implements service.Open.
func Open(cfg service.Config, env *service.Env) (service.Service, error) {
	c := Config{FrameBytesMax: env.ZooKeeperFrameBytesMax(), ImportBytesMax: limits.ServicesOf(cfg.Limits).ImportBytesMax}
	return service.Service{Routes: func(t *api.Table) { addRoutes(t, c) }}, nil
}

func addRoutes(t *api.Table, cfg Config) {
	route := func(id, method, path, summary string) api.Route {
		return api.Route{ID: id, Method: method, Path: "/znodes" + path, Summary: summary, Tag: "Znodes", Access: api.ZooKeeper}
	}
	valueBytesMax := 2*int64(cfg.FrameBytesMax) + 64<<10 // base64 and escapes enlarge a value

	api.Handle(t, route("getZnode", http.MethodGet, "", "Read a znode"), get)
	r := route("createZnode", http.MethodPost, "", "Create a znode")
	r.Status, r.BodyBytesMax = http.StatusCreated, valueBytesMax
	api.Handle(t, r, create)
	r = route("setZnode", http.MethodPut, "", "Replace a znode's data, if its version is as expected")
	r.BodyBytesMax = valueBytesMax
	api.Handle(t, r, set)
	r = route("deleteZnode", http.MethodDelete, "", "Delete a znode or a subtree")
	r.Timeout, r.Description = bulkTimeout, "A recursive delete is not atomic. It deletes children before their parents, and stops at the first error."
	api.Handle(t, r, remove)

	api.Handle(t, route("listZnodeChildren", http.MethodGet, "/children", "List a znode's children"), listChildren)
	api.Handle(t, route("getZnodeACL", http.MethodGet, "/acl", "Read a znode's ACL"), getACL)
	api.Handle(t, route("setZnodeACL", http.MethodPut, "/acl", "Replace a znode's ACL, if its version is as expected"), setACL)
	r = route("searchZnodes", http.MethodGet, "/search", "Search the names and data in a subtree")
	r.Description = "One request does a bounded amount of work. Continue with the parameter after while the response has next."
	api.Handle(t, r, search)
	r = route("watchZnode", http.MethodGet, "/watch", "Stream the changes of a znode or a subtree")
	r.Description = "The watch is in place once the response's headers have arrived. The znode need not exist."
	api.HandleStream(t, r, watch)

	r = route("exportZnodes", http.MethodGet, "/export", "Export a subtree as JSON Lines")
	r.Description = "Ephemeral znodes are left out, and so are /zookeeper and /cairn in an export of the root. The export is not a snapshot. " +
		"Container and TTL znodes are exported as persistent."
	r.File = "znodes.jsonl"
	api.HandleStream(t, r, export)
	r = route("importZnodes", http.MethodPost, "/import", "Import an exported subtree")
	r.Description = "The whole file is checked before anything is written. The writes are not atomic. All new znodes are persistent."
	r.Timeout, r.BodyBytesMax, r.Consumes = bulkTimeout, cfg.ImportBytesMax, []string{api.LinesType, "application/octet-stream"}
	api.Handle(t, r, (&importer{busy: make(chan struct{}, 1)}).serve)
}
