package admin

import (
	"context"
	"errors"
	"net/http"
	"time"

	v1 "cairn/engine/api"
	"cairn/engine/broker"
	"cairn/engine/broker/scrub"
	"cairn/engine/control/cluster"
	"cairn/engine/control/httpjson"
	"cairn/engine/control/metastore"
	"cairn/engine/control/security"
	"cairn/engine/httpserver"
)

// Cluster returns the routes /cluster and /cluster/nodes.
func Cluster(m *cluster.Manager, conditions func(context.Context) []v1.NodeCondition) []httpserver.Section {
	nodes := func(r *http.Request) []v1.NodeCondition { return conditions(r.Context()) }
	return []httpserver.Section{
		{Path: "/cluster", For: httpserver.Viewers, Title: "the nodes of the cluster", Handler: getAsync(m.Status)},
		{Path: "/cluster/nodes", For: httpserver.Viewers, Title: "clock, disk and partitions of each node", Handler: httpjson.Get(nodes)},
	}
}

// Rebalance returns the route /rebalance. On a node without a broker, b is nil, and the route only
// says so.
func Rebalance(b *broker.Broker) httpserver.Section {
	section := httpserver.Section{Path: "/rebalance", For: httpserver.Viewers}
	if b == nil {
		section.Handler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			httpjson.WriteStatus(w, errors.New("this node does not serve Kafka: run the command against a node that does"), http.StatusNotFound)
		})
		return section
	}
	section.Title = "replica moves in progress, and why other moves are blocked"
	section.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s, err := metastore.AwaitController(r.Context(), b.RebalanceStatus)
		if err != nil {
			httpjson.WriteStatus(w, err, http.StatusServiceUnavailable)
			return
		}
		httpjson.Write(w, s)
	})
	return section
}

// Scrub returns the route /scrub, which shows the check of stored data for corruption on all nodes.
func Scrub(s *scrub.Scrubber) httpserver.Section {
	return httpserver.Section{
		Path: "/scrub", For: httpserver.Viewers, Title: "progress of the scrub, and corruption found, on each node",
		Handler: httpjson.Get(func(*http.Request) scrub.Cluster { return s.ClusterStatus() }),
	}
}

// Security returns the route /security.
func Security(s *security.Service) httpserver.Section {
	return httpserver.Section{
		Path: "/security", For: httpserver.Viewers, Title: "the security policy, and the listeners of each node",
		Handler: httpjson.Get(func(r *http.Request) security.Status { return s.Status(r.Context()) }),
	}
}

// getAsync returns a handler that responds with the result of an asynchronous query, or with status
// 503 after an error or a timeout.
func getAsync[T any](query func(done func(T, error))) http.Handler {
	type result struct {
		value T
		err   error
	}
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		done := make(chan result, 1)
		query(func(value T, err error) { done <- result{value, err} })
		var r result
		select {
		case r = <-done:
		case <-time.After(metastore.RequestTimeout):
			r.err = metastore.ErrTimeout
		}
		if r.err != nil {
			httpjson.WriteStatus(w, r.err, http.StatusServiceUnavailable)
			return
		}
		httpjson.Write(w, r.value)
	})
}
