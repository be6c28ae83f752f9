package fleetsim

import (
	"slices"
	"time"

	"cairn/engine/api"
	"cairn/engine/api/fleet/order"
)

const codeGap = "link-target-gap"

// settle waits until an online shop has finished its orders, and has the wanted settings. If the
// shop does not know of the centre's last restore, the owner confirms the new cluster ID.
func (s *scenario) settle(shop *trackedShop) {
	if shop.wanted.centreID != s.latest.centreID {
		s.awaitReport(shop, "has no active order", isIdle)
		l := s.anyLaptop()
		l.run(s.newFile(l, shop)...)
	}
	s.eventually(shop.name+" has the wanted settings", func() error { return shop.hasSettings(shop.wanted) })
	s.awaitIdle(shop)
	s.must(shop.hasSettings(shop.wanted))
	shop.applied = shop.wanted
}

// awaitIdle waits until a shop is well, and has no active order.
func (s *scenario) awaitIdle(shop *trackedShop) {
	s.awaitReport(shop, "is well", func(r *api.FleetReport) bool {
		if len(r.Problems) == 1 && r.Problems[0].Code == codeGap && s.mayReportGap(shop) {
			shop.try("acknowledge", "connector/centre") // fails if an earlier call has cleared the finding
		}
		return len(r.Problems) == 0 && isIdle(r)
	})
}

// awaitReport waits for an acceptable report, which must be late enough to reflect the last order.
func (s *scenario) awaitReport(shop *trackedShop, what string, accept func(*api.FleetReport) bool) {
	interval := time.Duration(s.latest.interval) * time.Second
	since := api.Int64(time.Now().Add(interval).UnixMilli())
	time.Sleep(2 * interval)
	s.eventually(shop.name+" "+what, func() error {
		site := s.laptops[0].status(shop.name)
		reports := (site.State == "ok" || site.State == "bad") && *site.ReceivedMs >= since
		return expect(reports && accept(site.Report), "it is %s: %+v", site.State, site.Report)
	})
}

func isIdle(r *api.FleetReport) bool {
	return !slices.ContainsFunc(r.Orders, func(o api.FleetOrder) bool { return order.Active(o.State) })
}

// mayReportGap reports whether restores of both the shop and the centre may have lost a record.
func (s *scenario) mayReportGap(shop *trackedShop) bool {
	return s.latest.centreID != "" && len(shop.kept) < len(shop.sold)
}
