package admin

import (
	"errors"
	"net/http"

	"cairn/engine/control/doctor"
	"cairn/engine/control/httpjson"
	"cairn/engine/ensemble"
	"cairn/engine/httpserver"
)

// The node waits to create or join a cluster. It is bad if a cluster has refused the node.
// Grade: note or bad.
const codeNodeWithoutCluster doctor.Code = "node-without-cluster"

// NoCluster returns the error with which a node refuses requests during the bootstrap phase.
func NoCluster(waitingFor string) error {
	if waitingFor == "" { // the phase has just ended
		return errors.New("this node is about to start or stop; try again in a moment")
	}
	return errors.New("this node belongs to no cluster yet; it waits for " + waitingFor)
}

// Bootstrap returns all HTTP routes of a node that has no cluster yet. /healthz succeeds. The other
// routes report what the node is waiting for, as described by the waitingFor callback. Waiting
// is a problem only if a cluster has refused the node. unavailable makes the route for /api/v1.
func Bootstrap(waitingFor func() string, refused func() bool, unavailable func(why func() error) httpserver.Section) []httpserver.Section {
	fail := func() error { return NoCluster(waitingFor()) }
	problem := func() string { return fail().Error() }
	return []httpserver.Section{
		{Path: "/cluster", Title: "what this node is waiting for", Handler: httpjson.Get(func(*http.Request) ensemble.Cluster {
			return ensemble.Cluster{Problem: problem()}
		})},
		{Path: "/cluster/nodes", Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			httpjson.WriteStatus(w, fail(), http.StatusConflict)
		})},
		{Path: "/doctor", Handler: httpjson.Get(func(*http.Request) doctor.Report {
			grade := doctor.Note
			if refused() {
				grade = doctor.Bad
			}
			return doctor.Report{Findings: []doctor.Finding{{Grade: grade, Code: codeNodeWithoutCluster, Subject: "cluster", Text: problem()}}}
		})},
		{Path: "/healthz", Handler: httpjson.Probe(func() error { return nil })},
		unavailable(fail),
		{Path: "/", Handler: httpjson.Probe(fail)}, // /readyz and all other paths
	}
}
