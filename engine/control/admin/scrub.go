package admin

import (
	"net/http"

	"cairn/engine/broker/scrub"
	"cairn/engine/control/httpjson"
	"cairn/engine/httpserver"
)

// Scrub returns the routes that show and start the scrub (the check of stored data for corruption)
// on all nodes.
func Scrub(s *scrub.Scrubber) []httpserver.Section {
	status := func(*http.Request) scrub.Cluster { return s.ClusterStatus() }
	start := func(w http.ResponseWriter, r *http.Request) {
		started, err := s.StartCluster(r)
		if err != nil {
			httpjson.WriteStatus(w, err, http.StatusBadRequest)
			return
		}
		httpjson.Write(w, started)
	}
	return []httpserver.Section{
		{Path: "/scrub", For: httpserver.Viewers, Title: "progress of the scrub, and corruption found, on each node", Handler: httpjson.Get(status)},
		{Path: "/scrub/start", Handler: httpserver.Command(start)},
	}
}
