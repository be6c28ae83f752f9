package admin

import (
	"net/http"

	"cairn/engine/console"
)

// viewerCommands are the AdminServer commands that are read-only and reveal nothing about clients or
// their data.
var viewerCommands = []string{
	"configuration", "conf", "config", "dirs", "environment", "env", "envi", "get_trace_mask", "gtmk", "hash", "is_read_only", "isro",
	"last_snapshot", "lsnp", "leader", "lead", "monitor", "mntr", "observers", "obsr", "ruok", "server_stats", "srvr", "voting_view",
	"watch_summary", "wchs", "zabstate",
}

// ZooKeeper returns the routes of ZooKeeper's AdminServer, which are all served by h. uploadBytesMax
// limits the request body of the snapshot and restore commands.
func ZooKeeper(h http.Handler, uploadBytesMax int64) []console.Section {
	sections := []console.Section{
		{Path: "/commands", For: console.Viewers, Title: "ZooKeeper's AdminServer commands", Handler: h},
		{Path: "/commands/", Handler: h},
	}
	for _, name := range viewerCommands {
		sections = append(sections, console.Section{Path: "/commands/" + name, For: console.Viewers, Handler: h})
	}
	for _, name := range []string{"snapshot", "snap", "restore", "rest"} {
		sections = append(sections, console.Section{Path: "/commands/" + name, Handler: h, StreamBytesMax: uploadBytesMax})
	}
	return sections
}
