package admin

import (
	"net/http"
	"path"
	"slices"

	"cairn/engine/ensemble/zkserver/zkadmin"
	"cairn/engine/httpserver"
)

// viewerCommands are the AdminServer commands that are read-only and reveal nothing about clients or
// their data.
var viewerCommands = []string{
	"configuration", "conf", "config", "dirs", "environment", "env", "envi", "get_trace_mask", "gtmk", "hash", "is_read_only", "isro",
	"last_snapshot", "lsnp", "leader", "lead", "monitor", "mntr", "observers", "obsr", "ruok", "server_stats", "srvr", "voting_view",
	"watch_summary", "wchs", "zabstate",
}

// sideEffectCommands are the AdminServer commands that change state or write a snapshot, although
// they are requested with GET.
var sideEffectCommands = []string{
	"connection_stat_reset", "crst", "observer_connection_stat_reset", "orst", "set_trace_mask", "stmk", "snapshot", "snap", "stat_reset", "srst",
}

// asCaller wraps the AdminServer's handler. It exempts admins from the ACL of the root znode, and
// keeps web pages from running commands that have side effects.
func asCaller(h http.Handler) http.Handler {
	guarded := httpserver.WithSideEffects(h)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if httpserver.IsAdmin(r) {
			r = zkadmin.AsSuperUser(r)
		}
		if slices.Contains(sideEffectCommands, path.Base(r.URL.Path)) {
			guarded.ServeHTTP(w, r)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// ZooKeeper returns the routes of ZooKeeper's AdminServer, which are all served by h. uploadBytesMax
// limits the request body of the snapshot and restore commands.
func ZooKeeper(h http.Handler, uploadBytesMax int64) []httpserver.Section {
	h = asCaller(h)
	sections := []httpserver.Section{
		{Path: "/commands", For: httpserver.Viewers, Title: "ZooKeeper's AdminServer commands", Handler: h},
		{Path: "/commands/", Upstream: true, Handler: h},
	}
	for _, name := range viewerCommands {
		sections = append(sections, httpserver.Section{Path: "/commands/" + name, For: httpserver.Viewers, Handler: h})
	}
	for _, name := range []string{"snapshot", "snap", "restore", "rest"} {
		sections = append(sections, httpserver.Section{Path: "/commands/" + name, Upstream: true, Handler: h, StreamBytesMax: uploadBytesMax})
	}
	return sections
}
