package fleetsim

import (
	"testing"
	"time"
)

func TestSiteOfThreeNodes(t *testing.T) {
	simulate(t, 1, func(w *world) {
		l := w.startFleet()
		site := l.addSite("plant", 3, quick)
		first := l.await("plant", "ok", `"nodes_online":3`).Report.Node
		leader, follower, third := site.machines[first-1], site.machines[first%3], site.machines[(first+1)%3]
		terminal{location: site.location, target: follower}.awaitFinding("ok fleet-reports-sent cluster")

		usage, err := follower.disk.Usage("/")
		w.must(err)
		follower.disk.SetCapacity(usage.Device, usage.Total-usage.Free)
		l.await("plant", "bad", `"disk_used_percent":100`)
		follower.disk.SetCapacity(usage.Device, usage.Total)
		leader.cutPower()
		l.await("plant", "bad", "node-unreachable", `"quorum":true`, `"nodes_online":2`)
		l.awaitFinding("bad fleet-site-bad site/plant")
		follower.cutPower()
		l.await("plant", "bad", "has no quorum")

		third.cutPower()
		l.awaitFinding("bad fleet-site-silent site/plant")
		third.boot() // it cannot become ready
		l.await("plant", "bad", "has no quorum")
		site.start()
		l.await("plant", "ok", `"nodes_online":3`)
	})
}

func TestPowerCutLeavesNothingBad(t *testing.T) {
	simulate(t, 1, func(w *world) {
		l := w.startFleet()
		s := l.addShop("shop", 1)
		s.cutPowerDuringDelivery(time.Minute)
		s.checkRecords()
		s.awaitFinding("note delivery-repeated connector/web")
		l.await("shop", "ok")
	})
}
