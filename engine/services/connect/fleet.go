package connect

import (
	"encoding/json"

	"cairn/engine/ensemble"
	"cairn/engine/servicekit/remotekafka"
)

// followFleet makes the links that use the fleet's connection restart when that changes.
func (r *Runtime) followFleet(b ensemble.Batch) {
	var link map[string]string
	data, _, _ := b.Tree.Peek(remotekafka.FleetPath)
	_ = json.Unmarshal(data, &link) // most clusters have none
	r.fleet.Store(&link)
	r.wake(false)
}

func (r *Runtime) withFleet(values map[string]string) map[string]string {
	if link := r.fleet.Load(); link != nil {
		return remotekafka.WithFleet(values, *link)
	}
	return values
}
