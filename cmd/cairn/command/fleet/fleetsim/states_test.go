package fleetsim

import (
	"strings"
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

func TestCentreWithoutACLs(t *testing.T) {
	simulate(t, 1, func(w *world) {
		hub := w.startCluster("hub", 1)
		l, add := &laptop{hub.terminal, hub}, []string{"fleet", "add", "hub", "--json", "--centre", hub.kafka()}
		l.fails(add, "does not enforce ACLs")
		hub.run("fleet", "link", w.file("link.json", l.run(append(add, "--topic-only")...)))
		l.await("hub", "ok")
		hub.run("fleet", "unlink")
		hub.awaitFinding("bad fleet-site-silent site/hub")
		l.run("fleet", "remove", "hub")
	})
}

func TestBackupAge(t *testing.T) {
	simulate(t, 1, func(w *world) {
		l, dir := w.startFleet(), w.TempDir()
		site := l.addSite("shop7", 1)
		recipient := strings.TrimSpace(site.run("backup", "keygen", w.path("backup.key")))
		site.run("backup", "init", dir)
		site.shutDown()
		site.target.config.Connectors = map[string]map[string]string{"usb": {"connector.class": "backup", "directory": dir, "recipients": recipient}}
		site.start()
		l.await("shop7", "ok", `"backup_age_seconds":`)
		w.eventually("the centre has the metric", func() error {
			return contains(l.get("/metrics"), `cairn_fleet_site_backup_age_seconds{site="shop7"} `)
		})
		out := l.run("fleet", "status")
		w.must(expect(strings.Count(out, " ago") == 2, "the table lacks an age: %s", out))
	})
}
