package admin

import (
	"net/http"

	"cairn/engine/control/httpjson"
	"cairn/engine/httpserver"
	"cairn/platform/appliance/status"
)

// PreviousRelease returns the undocumented routes that release 6 needs during a rolling upgrade.
// The machine is nil unless the node runs the cairn image.
//
// Nodes never call each other's HTTP port. But `cairn cluster update` of release 6 may install the
// update itself, and then polls GET /machine of each updated node before it updates the next.
func PreviousRelease(machine *status.Operations) []httpserver.Section {
	if machine == nil {
		return nil
	}
	describe := func(*http.Request) status.Status { return machine.Status() }
	return []httpserver.Section{{Path: "/machine", For: httpserver.Viewers, Handler: httpjson.Get(describe)}}
}
