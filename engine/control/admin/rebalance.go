package admin

import (
	"context"
	"errors"
	"net/http"

	"cairn/engine/broker"
	"cairn/engine/broker/controller"
	"cairn/engine/control/httpjson"
	"cairn/engine/control/metastore"
	"cairn/engine/httpserver"
)

// Rebalance returns the routes that show, pause and resume the automatic rebalancing of replicas and
// leaders. On a node without a broker, b is nil, and the routes only say so.
func Rebalance(b *broker.Broker) []httpserver.Section {
	if b == nil {
		refuse := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			httpjson.WriteStatus(w, errors.New("this node does not serve Kafka: run the command against a node that does"), http.StatusNotFound)
		})
		return []httpserver.Section{{Path: "/rebalance", For: httpserver.Viewers, Handler: refuse}, {Path: "/rebalance/", For: httpserver.Viewers, Handler: refuse}}
	}
	setPaused := func(pause bool) http.Handler {
		return httpjson.Action(func(r *http.Request) error { return PauseRebalancing(r.Context(), b, pause) })
	}
	status := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s, err := metastore.AwaitController(r.Context(), b.RebalanceStatus)
		if err != nil {
			httpjson.WriteStatus(w, err, http.StatusServiceUnavailable)
			return
		}
		httpjson.Write(w, s)
	})
	return []httpserver.Section{
		{Path: "/rebalance", For: httpserver.Viewers, Title: "replica moves in progress, and why other moves are blocked", Handler: status},
		{Path: "/rebalance/pause", Handler: setPaused(true)},
		{Path: "/rebalance/resume", Handler: setPaused(false)},
	}
}

// PauseRebalancing pauses or resumes automatic rebalancing. It outlasts an election of the controller.
func PauseRebalancing(ctx context.Context, b *broker.Broker, pause bool) error {
	_, err := metastore.AwaitController(ctx, func(done func(struct{}, error)) {
		b.ControlRebalance(controller.RebalanceControl{Pause: pause}, func(err error) { done(struct{}{}, err) })
	})
	return err
}
