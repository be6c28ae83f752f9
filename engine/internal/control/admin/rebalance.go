package admin

import (
	"net/http"

	"cairn/engine/broker"
	"cairn/engine/broker/controller"
	"cairn/engine/console"
	"cairn/engine/internal/control/httpjson"
	"cairn/engine/internal/control/metastore"
)

// Rebalance returns the routes that show, pause and resume the automatic rebalancing of replicas and
// leaders.
func Rebalance(b *broker.Broker) []console.Section {
	setPaused := func(pause bool) http.Handler {
		return httpjson.Action(func(*http.Request) error {
			return metastore.Await(func(done func(error)) { b.ControlRebalance(controller.RebalanceControl{Pause: pause}, done) })
		})
	}
	return []console.Section{
		{Path: "/rebalance", For: console.Viewers, Title: "replica moves in progress, and why other moves are blocked", Handler: getAsync(b.RebalanceStatus)},
		{Path: "/rebalance/pause", Handler: setPaused(true)},
		{Path: "/rebalance/resume", Handler: setPaused(false)},
	}
}
