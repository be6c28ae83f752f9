package centre

import (
	"slices"

	"cairn/engine/api"
	"cairn/engine/api/fleet/order"
	"cairn/engine/control/doctor"
)

// A site has refused, reverted or rejected an order. `cairn fleet cancel` or a new order ends the
// finding. Grade: bad.
const codeOrderFailed doctor.Code = "fleet-site-order-failed"

// diagnoseOrders tells the owner about a site that returns and fails long after the rollout.
func diagnoseOrders(sites []api.FleetSite) (found []doctor.Finding) {
	k := kind{grade: doctor.Bad, code: codeOrderFailed, several: "have failed orders", advice: "; see `cairn fleet status SITE`"}
	var failed []api.FleetSite
	for _, site := range sites {
		if r := site.Report; r != nil && slices.ContainsFunc(r.Orders, func(o api.FleetOrder) bool { return order.Failed(o.State) && !order.Outdated(o) }) {
			site.Reason = "an order has failed"
			failed = append(failed, site)
		}
	}
	if len(failed) > namesMax {
		return []doctor.Finding{k.finding("fleet", failed)}
	}
	for i, site := range failed {
		found = append(found, k.finding("site/"+site.Name, failed[i:i+1]))
	}
	return found
}
